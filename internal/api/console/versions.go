package console

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"

	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/base/jsondiff"
)

// versionHistory is the part of a service's page that lists and compares its versions.
type versionHistory struct {
	Versions  []stamp
	available []stamp
	changes   []string // in words, for each of Versions
	HasGood   bool     // meros apps rollback would find a version
	// From and To are the versions that are compared, if the parameter from names one.
	From, To    stamp
	Differences []jsondiff.Difference
	More        int // differences that are not shown
}

// WasAvailable reports whether all instances of a version were ever available.
func (h versionHistory) WasAvailable(v stamp) bool { return slices.Contains(h.available, v) }

// Before returns the version before the nth, or nothing for the oldest that is listed.
func (h versionHistory) Before(n int) stamp {
	if n+1 < len(h.Versions) {
		return h.Versions[n+1]
	}
	return ""
}

// version reads a parameter that names a version. An absent one is fallback.
func (q *request) version(name string, fallback stamp) (stamp, error) {
	v := cmp.Or(stamp(q.param(name)), fallback)
	if v.Time().IsZero() {
		return "", failf(http.StatusBadRequest, "The parameter %s is %.40q (allowed: a time such as 2026-01-02T15:04:05.000Z).", name, v)
	}
	return v, nil
}

// history reads the versions of an app.
func (s scheduler) history(a *app) (h versionHistory, err error) {
	ctx := s.q.Context()
	kept, err := s.marathon().History(ctx, &marathonapi.Status{Ref: a.ref()})
	if err != nil {
		return h, err
	}
	h.Versions, h.available = kept.Versions[:min(len(kept.Versions), maxVersions)], kept.Available
	if h.changes, err = describeVersions(ctx, kept, len(h.Versions)); err != nil {
		return h, err
	}
	if h.HasGood, err = kept.HasGood(ctx); err != nil {
		return h, err
	}

	if s.q.param("from") == "" {
		return h, nil
	}
	var versions [2]stamp
	var defs [2]json.RawMessage
	for i, name := range [...]string{"from", "to"} {
		if versions[i], err = s.q.version(name, a.Version); err != nil {
			return h, err
		}
		if defs[i], err = kept.Definition(ctx, versions[i]); err != nil {
			return h, err
		}
	}
	found := jsondiff.Definitions(defs[0], defs[1])
	h.From, h.To, h.Differences = versions[0], versions[1], capped(found)
	h.More = len(found) - len(h.Differences)
	return h, nil
}
