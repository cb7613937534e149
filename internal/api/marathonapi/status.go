package marathonapi

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/meros-project/meros/internal/api/wording"
	"github.com/meros-project/meros/offer"
)

// A Status sums up an app or a pod. Its JSON is the output of meros apps --json.
type Status struct {
	Ref
	Instances   int      `json:"instances"`
	Running     int      `json:"running"`
	Outdated    int      `json:"outdated"`          // of the running ones, those with an older configuration
	Healthy     *int     `json:"healthy,omitempty"` // nil without health checks
	Available   int      `json:"available"`
	Deploying   bool     `json:"deploying"`
	Waiting     []string `json:"waiting,omitempty"` // why instances wait
	Version     Time     `json:"version"`           // empty while it is being removed
	LastFailure *Failure `json:"last_failure,omitempty"`

	OutdatedSecrets  int `json:"outdated_secrets,omitempty"`   // running instances that started before one of their secrets was set
	Unreachable      int `json:"unreachable,omitempty"`        // instances on slaves that the masters cannot reach
	TrialSecondsLeft int `json:"trial_seconds_left,omitempty"` // while an upgrade is on trial

	Role          string          `json:"-"`
	AvailableNew  int             `json:"-"` // available, and of the current configuration
	Proven        bool            `json:"-"` // all instances of Version were once available
	RollbackAfter time.Duration   `json:"-"`
	Slaves        []offer.SlaveID `json:"-"` // one for each instance
	Deployments   []Time          `json:"-"` // the versions of those in progress
}

// Find searches the result of Statuses. It returns the zero Status for an unknown ID.
func Find(all []Status, id string) *Status {
	if i, ok := slices.BinarySearchFunc(all, id, func(s Status, id string) int { return strings.Compare(s.ID, id) }); ok {
		return &all[i]
	}
	return &Status{}
}

// Statuses returns the apps and pods whose ID contains part, sorted by ID.
func (c Client) Statuses(ctx context.Context, part string) ([]Status, error) {
	// Deployments come first: one that is not listed has ended before the instances are counted.
	deployments, err := c.Deployments(ctx)
	if err != nil {
		return nil, err
	}
	queue, err := c.Queue(ctx, part)
	if err != nil {
		return nil, err
	}
	answer, err := get[struct{ Apps []App }](ctx, c, "/v2/apps?embed=apps.tasks&embed=apps.lastTaskFailure&id="+url.QueryEscape(part))
	if err != nil {
		return nil, err
	}
	pods, err := c.Pods(ctx, part)
	if err != nil {
		return nil, err
	}
	var all []Status
	listed := map[string]bool{}
	add := func(s Status) { all, listed[s.ID] = append(all, s), true }
	for _, a := range answer.Apps {
		add(a.status())
	}
	for _, p := range pods {
		add(p.status())
	}
	for _, d := range deployments { // what is being removed has no definition any more
		for kind, ids := range map[string][]string{KindApp: d.AffectedApps, KindPod: d.AffectedPods} {
			for _, id := range ids {
				if !listed[id] && strings.Contains(id, part) {
					add(Status{Ref: Ref{id, kind}})
				}
			}
		}
	}
	slices.SortFunc(all, func(a, b Status) int { return strings.Compare(a.ID, b.ID) })
	for _, d := range deployments {
		for _, id := range d.Affected() {
			s := Find(all, id)
			s.Deploying, s.Deployments = true, append(s.Deployments, d.Version)
		}
		for _, a := range d.CurrentActions {
			if a.TrialSecondsLeft > 0 {
				Find(all, cmp.Or(a.App, a.Pod)).TrialSecondsLeft = a.TrialSecondsLeft
			}
		}
	}
	for _, q := range queue {
		s := Find(all, cmp.Or(q.App.ID, q.Pod.ID))
		s.Waiting = q.Why
		if q.Delay.TimeLeftSeconds > 0 {
			s.Waiting = []string{"backing off after a failure"}
			if f := s.LastFailure; f != nil && f.Message != "" {
				s.Waiting[0] += fmt.Sprintf(": %.200s", f.Message)
			}
		}
	}
	return all, nil
}

func (u Upgrade) rollbackAfter() time.Duration {
	return time.Duration(u.RollbackAfterSeconds) * time.Second
}

func (a App) status() Status {
	s := Status{Ref: AppRef(a.ID), Role: a.Role, Instances: a.Instances, Version: a.Version, LastFailure: a.LastTaskFailure,
		Available: a.TasksAvailable, Proven: a.VersionAvailable, RollbackAfter: a.UpgradeStrategy.rollbackAfter()}
	if len(a.HealthChecks) > 0 {
		s.Healthy = new(a.TasksHealthy)
	}
	for _, t := range a.Tasks {
		s.Slaves = append(s.Slaves, t.SlaveID)
		if t.Available && !t.Outdated {
			s.AvailableNew++
		}
		if unreachable(t.State) {
			s.Unreachable++
		}
		if t.State == offer.Running.String() {
			s.Running++
			s.OutdatedSecrets += min(len(t.OutdatedSecrets), 1)
			if t.Outdated {
				s.Outdated++
			}
		}
	}
	return s
}

func (p Pod) status() Status {
	s := Status{Ref: Ref{p.ID, KindPod}, Role: p.Spec.Role, Instances: p.Spec.Scaling.Instances, Version: p.Spec.Version,
		Proven: p.VersionAvailable, RollbackAfter: p.Spec.Scheduling.Upgrade.rollbackAfter()}
	for _, i := range p.Instances {
		s.Slaves = append(s.Slaves, i.AgentID)
		if i.Stable() {
			s.Available++
			if strings.HasSuffix(i.SpecReference, string(s.Version)) {
				s.AvailableNew++
			}
		}
		if slices.ContainsFunc(i.Containers, func(c PodContainer) bool { return unreachable(c.Status) }) {
			s.Unreachable++
		}
		if i.Stable() || i.Status == "DEGRADED" {
			s.Running++
			s.OutdatedSecrets += min(len(i.OutdatedSecrets), 1)
			if i.Outdated {
				s.Outdated++
			}
		}
	}
	for _, end := range p.TerminationHistory {
		s.LastFailure = &Failure{TaskID: cmp.Or(end.TaskID, end.InstanceID), Message: end.Message, Timestamp: end.TerminatedAt}
	}
	return s
}

func unreachable(state string) bool {
	return state == offer.Unreachable.String() || state == offer.Unknown.String()
}

// SameReason reports whether two reasons for waiting differ only in numbers, such as a place in the queue.
func SameReason(a, b string) bool {
	return slices.Equal(strings.FieldsFunc(a, unicode.IsDigit), strings.FieldsFunc(b, unicode.IsDigit))
}

// distinctReasons keeps the first of each sort. Marathon gives a reason for each instance.
func distinctReasons(all []string) (distinct []string) {
	for _, reason := range all {
		if !slices.ContainsFunc(distinct, func(kept string) bool { return SameReason(kept, reason) }) {
			distinct = append(distinct, reason)
		}
	}
	return distinct
}

// Summary says in a few words how the app or pod is doing.
func (s *Status) Summary() string {
	unreplaced := s.Instances - (len(s.Slaves) - s.Unreachable)
	switch {
	case s.Version == "":
		return "being removed"
	case len(s.Waiting) > 0:
		var reasons []string
		for _, reason := range distinctReasons(s.Waiting) {
			reasons = append(reasons, wording.CauseFirst(reason))
		}
		if s.TrialSecondsLeft > 0 {
			reasons = append(reasons, DescribeTrial(s.TrialSecondsLeft))
		}
		return "waiting: " + strings.Join(reasons, "; ")
	case s.TrialSecondsLeft > 0:
		return "deploying: " + DescribeTrial(s.TrialSecondsLeft)
	case s.Deploying:
		return "deploying"
	case s.Instances == 0:
		return "stopped"
	case s.Unreachable > 0 && unreplaced > 0:
		return fmt.Sprintf("unreachable: %d of %d instances", min(unreplaced, s.Unreachable), s.Instances)
	case s.Running < s.Instances:
		return "starting"
	case s.Healthy != nil && *s.Healthy < s.Instances:
		return "unhealthy"
	case s.Available < s.Instances:
		return "starting"
	case s.Outdated > 0 && s.Kind == KindPod:
		return fmt.Sprintf("running, %d on an old version (apply its definition again)", s.Outdated)
	case s.Outdated > 0:
		return fmt.Sprintf("running, %d on an old version (meros apps restart %s)", s.Outdated, s.ID)
	case s.OutdatedSecrets > 0:
		return fmt.Sprintf("running, %d with outdated secrets", s.OutdatedSecrets)
	}
	return "running"
}
