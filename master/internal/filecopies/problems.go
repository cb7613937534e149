package filecopies

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/meros-project/meros/internal/api/fileserver"
	"github.com/meros-project/meros/internal/storage/copyfile"
	"github.com/meros-project/meros/offer"
)

// lateAfter is how long a ready master may lack a copy, as it does after most uploads, without a problem.
const lateAfter = 5 * time.Second

// A gapSum adds up gaps of one kind.
type gapSum struct {
	count  int
	bytes  int64
	oldest gap
}

func (s *gapSum) add(c copyfile.Copy, g *gap) {
	if s.count == 0 || g.since.Before(s.oldest.since) {
		s.oldest = *g
	}
	s.count++
	s.bytes += c.Size
}

func (s gapSum) String() string {
	return fmt.Sprintf("%d of the cluster's files (%.1f MiB)", s.count, float64(s.bytes)/(1<<20))
}

// Problems lists this master's gaps, and on the leader the files that only one master has.
func (k *Keeper) Problems() (list []offer.Problem) {
	var late, blocked, lost gapSum
	k.mu.Lock()
	for c, g := range k.gaps {
		switch {
		case errors.Is(g.failure, errLost):
			lost.add(c, g)
		case g.isBlocked():
			blocked.add(c, g)
		case time.Since(g.since) >= lateAfter || !k.ready.filled.Load():
			late.add(c, g)
		}
	}
	k.mu.Unlock()

	const wait = "Replace no other master meanwhile."
	if late.count > 0 {
		list = append(list, offer.Problem{Code: "files-copies-lacking", Severity: offer.SeverityWarning, Kind: "master", Since: late.oldest.since,
			Message: fmt.Sprintf("lacks copies of %s, and is fetching them", late), Advice: wait})
	}
	if blocked.count > 0 {
		advice := "Start the masters that are down, and check the network and this master's directory. "
		if fileserver.IsDiskFull(blocked.oldest.failure) {
			advice = "Enlarge this master's disk, or forget jobs and run meros files collect. "
		}
		list = append(list, offer.Problem{Code: "files-copies-blocked", Severity: offer.SeverityCritical, Kind: "master", Since: blocked.oldest.since,
			Message: fmt.Sprintf("cannot get copies of %s: %v", blocked, blocked.oldest.failure), Advice: advice + wait})
	}

	store := k.Leading()
	if store == nil {
		return list
	}
	if lost.count > 0 { // every master finds the same
		list = append(list, offer.Problem{Code: "files-lost", Severity: offer.SeverityCritical, Kind: "cluster", Since: lost.oldest.since,
			Message: fmt.Sprintf("has no intact copy of %s, so jobs that need them fail", lost),
			Advice: "Put a former master's directory files/copies back on any master, or give the files up with meros files resume. " +
				"Jobs that have lost an input fail; to list them: meros batch list --failed. Submit each again as before, and run meros batch retry JOB. " +
				"If a job's output is missing, submit that job with --again."})
	}
	return append(list, store.conversion.problems()...)
}

func (c *conversion) problems() []offer.Problem {
	c.mu.Lock()
	defer c.mu.Unlock()
	isStalled := !c.stalled.IsZero()
	has := fmt.Sprintf("has %d files", c.left)
	if c.left == 0 {
		if !isStalled || !errors.Is(c.failure, errSilent) {
			return nil
		}
		has = "may have files" // their holder has not answered this leader
	}

	p := offer.Problem{Code: "files-single-copy", Severity: offer.SeverityWarning, Kind: "cluster", Since: cmp.Or(c.since, c.stalled),
		Message: has + " on only one master, and is copying them",
		Advice:  "Start the masters that are down. Keep the first master and its directory until this problem is gone."}
	if isStalled {
		p.Message = fmt.Sprintf("%s on only one master, and cannot copy them: %v", has, c.failure)
	}
	if isStalled && time.Since(c.stalled) >= giveUpAfter {
		p.Severity = offer.SeverityCritical
	}
	return []offer.Problem{p}
}
