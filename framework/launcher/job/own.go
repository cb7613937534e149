package job

import "github.com/meros-project/meros/offer"

// OwnPath is the route at which a job acts on itself, with POST and an OwnRequest. It needs no other
// credentials than the token in that.
const OwnPath = "/v1/own"

// An OwnRequest is what a running job asks about itself. The answer to OwnView is the Job.
type OwnRequest struct {
	// Token is what the launcher has given the job in MEROS_JOB_TOKEN.
	Token string `json:"token"`
	// Attempt is the caller's MEROS_ATTEMPT, so that one that was replaced leaves its successor alone.
	Attempt int       `json:"attempt"`
	Action  OwnAction `json:"action"`
	// Signal is for OwnSignal.
	Signal offer.Signal `json:"signal,omitzero"`
}

// An OwnAction is something that a job's token allows.
type OwnAction string

// The actions.
const (
	OwnView    OwnAction = "view"
	OwnSignal  OwnAction = "signal"
	OwnRequeue OwnAction = "requeue"
)
