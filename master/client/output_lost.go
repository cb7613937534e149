package client

import (
	"cmp"
	"errors"

	"github.com/meros-project/meros/internal/base/jobvars"
)

// ErrOutputLost means that some output was discarded before it could be read, or could not be written.
var ErrOutputLost = errors.New("some output is missing: the slave keeps only the latest, and has discarded it")

// A lossError is ErrOutputLost with the text for another cause than rotation.
type lossError string

func (e lossError) Error() string { return string(e) }

func (lossError) Is(target error) bool { return target == ErrOutputLost }

const errGap = lossError(jobvars.GapNotice)

// withoutWarn runs a copy for a caller that has set no OutputOptions.Warn. It returns the first loss
// if the caller has asked for all the output.
func withoutWarn(opts OutputOptions, run func(OutputOptions) error) error {
	wantsAll := opts.Tail == 0 && !opts.Follow
	var lost error
	opts.Warn = func(err error) {
		if wantsAll && errors.Is(err, ErrOutputLost) {
			lost = cmp.Or(lost, err)
		}
	}

	err := run(opts)
	return cmp.Or(err, lost)
}
