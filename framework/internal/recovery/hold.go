package recovery

import (
	"time"

	"github.com/meros-project/meros/offer"
)

const (
	// HoldSurvey is the time between two looks at what the slaves run while the cluster is on hold.
	HoldSurvey = 5 * time.Second
	// MaxAnnounced is how many subjects a framework names as starting, and how many as ending, so that
	// its other problems keep their place in the list.
	MaxAnnounced = 20
)

// StartsOnResume announces work that a held framework will start once it is resumed.
func StartsOnResume(kind, subject, message string) offer.Problem {
	return offer.Problem{Code: "resume-starts-work", Severity: offer.SeverityInfo, Kind: kind, Subject: subject, Message: message,
		Advice: "Cancel or change what must not start, before you resume."}
}

// EndsOnResume announces work that a held framework will end. The master then asks for confirmation.
func EndsOnResume(kind, subject, message string) offer.Problem {
	return offer.Problem{Code: "resume-ends-work", Severity: offer.SeverityInfo, Kind: kind, Subject: subject, Message: message,
		Advice: "Define again what must go on, before you resume."}
}

// NotStarted explains a call that timed out before its framework ran. A node starts no framework
// while it waits for a restore, and cannot tell the framework so.
const NotStarted = "not started yet; its node may wait for the other replicas or for the restore of a backup, as its log says"
