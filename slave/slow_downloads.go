package slave

import (
	"fmt"
	"sync"
	"time"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

// slowDownload is less than the minute after which a silent server fails a request.
const slowDownload = 45 * time.Second

// downloads are the pulls and fetches in progress.
type downloads struct {
	running sync.Map // has *download as keys
}

type download struct {
	began       time.Time
	owner, what string
}

func (d *downloads) begin(spec *isolation.Spec, what string) (end func()) {
	owner := "task " + string(spec.Task)
	if spec.Task == "" {
		owner = "executor " + string(spec.Executor)
	}

	one := &download{time.Now(), owner, what}
	d.running.Store(one, nil)
	return func() { d.running.Delete(one) }
}

// problem has no message unless a download is slow. It is only a notice, because a large download
// looks the same from here as a silent source.
func (d *downloads) problem() offer.Problem {
	oldest := &download{began: time.Now()}
	for key := range d.running.Range {
		if one := key.(*download); one.began.Before(oldest.began) {
			oldest = one
		}
	}

	p := offer.Problem{Code: "slave-download-slow", Severity: offer.SeverityInfo}
	if time.Since(oldest.began) >= slowDownload {
		p.Since = oldest.began
		p.Message = fmt.Sprintf("has waited over %v for %s of %s", slowDownload, oldest.what, oldest.owner)
		p.Advice = "Unless the download is large, check the slave's link to its source, and the mounts of --fetch-files and --image-folder."
	}
	return p
}
