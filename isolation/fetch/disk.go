package fetch

import (
	"errors"
	"fmt"
	"io"

	"github.com/meros-project/meros/internal/host/confined"
	"github.com/meros-project/meros/offer"
)

var errOverDisk = errors.New("the task's disk limit is exceeded")

// charge counts bytes that are about to be written to the sandbox, or frees them if n is negative.
func (j *job) charge(n int64) error {
	if j.used += n; j.Disk > 0 && j.used > j.Disk {
		return fmt.Errorf("%w: its files need more than %.1f MiB", errOverDisk, float64(j.Disk)/(1<<20))
	}
	return nil
}

// A chargedWriter counts what it writes against the task's disk.
type chargedWriter struct {
	w   io.Writer
	job *job
}

func (c chargedWriter) Write(b []byte) (int, error) {
	if err := c.job.charge(int64(len(b))); err != nil {
		return 0, err
	}
	return c.w.Write(b)
}

// overDisk is the refusal for a task whose files do not fit.
func overDisk(message string) error {
	return offer.Refuse(offer.ReasonContainerLimitationDisk, confined.Tame(message))
}
