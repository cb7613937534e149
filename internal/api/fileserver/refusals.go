package fileserver

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// PrincipalKind is the kind of a problem that concerns only the principal that is its subject.
const PrincipalKind = "principal"

const (
	storeFullAdvice = "Forget jobs and run meros files collect, or raise --files-limit."
	capAdvice       = "Forget jobs and run meros files collect, or raise the policy's cap file_mib."
	objectsAdvice   = "Forget jobs and run meros files collect, or give the masters a bucket with --files and run meros files move FROM TO."
	diskFullAdvice  = "Free or enlarge that disk, or forget jobs and run meros files collect."
)

// A refusal is a principal's latest upload that did not fit. It is no problem of the cluster, since
// any tenant can ask for more room than there is.
type refusal struct {
	offer.Problem
	last time.Time
}

// recordRefusal completes p and lists it for message.ProblemEventTime. The caller holds mu.
func (s *Server) recordRefusal(c caller, p offer.Problem, limit string, bytes int64) {
	p.Kind = PrincipalKind
	p.Subject = cmp.Or(c.owner, "(operators)")
	p.Severity = offer.SeverityWarning
	p.Message = fmt.Sprintf("was refused an upload of %d bytes, which would exceed %s; its files take %d MiB", bytes, limit, s.used[c.space]>>20)
	p.Since = time.Now()
	s.expireRefusals()
	if i := slices.IndexFunc(s.refusals, func(r refusal) bool { return r.Subject == p.Subject && r.Code == p.Code }); i >= 0 {
		p.Since = s.refusals[i].Since
		s.refusals = slices.Delete(s.refusals, i, i+1)
	}
	if len(s.refusals) == offer.MaxProblems {
		s.refusals = slices.Delete(s.refusals, 0, 1)
	}
	s.refusals = append(s.refusals, refusal{p, time.Now()})
}

func (s *Server) expireRefusals() {
	s.refusals = slices.DeleteFunc(s.refusals, func(r refusal) bool { return time.Since(r.last) > message.ProblemEventTime })
}

// refusalProblems needs mu to be held.
func (s *Server) refusalProblems() (list []offer.Problem) {
	s.expireRefusals()
	for _, r := range s.refusals {
		list = append(list, r.Problem)
	}
	return list
}
