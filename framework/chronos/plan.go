package chronos

import (
	"bytes"
	"net/http"
	"strings"

	"github.com/meros-project/meros/offer/access"
)

// servePlan checks a job as a POST would, except for its parents, and answers with the stored
// definition, or null, and the one that would replace it.
func (c *Chronos) servePlan(w http.ResponseWriter, r *http.Request) error {
	b, err := body(r)
	if err != nil {
		return err
	}
	var d decoder
	j, bad := d.job(b)
	if bad != nil {
		return bad
	}
	if err := c.allowJob(r, &j); err != nil {
		return err
	}
	if err := c.allow(r, access.ViewJob, access.Object{Name: j.Name}); err != nil {
		return err
	}
	def, bad := c.checkEdit(j, c.clock())
	if bad != nil {
		return bad
	}
	after, err := decodeSpec(def.Spec)
	if err != nil {
		return err
	}
	c.mu.Lock()
	v, known := c.core.Job(j.Name)
	c.mu.Unlock()
	var before *Job
	if known {
		old, err := decodeSpec(v.Job.Spec)
		if err != nil {
			return err
		}
		if startsNow(&j) && sameButForStart(old, after) {
			after = old
		}
		if hasShellArguments(&old) && !old.appendsArguments {
			old.Arguments = nil // they have no effect yet, so sending them again is a change
		}
		before = &old
	}
	const maxListed = 100
	warnings := append(c.leaseWarnings(j), d.warnings[:min(len(d.warnings), maxListed)]...)
	unknown := d.unknownFields[:min(len(d.unknownFields), maxListed)]
	return answer(w, map[string]any{"before": before, "after": after, "warnings": append([]string{}, warnings...),
		"unknownFields": append([]unknownField{}, unknown...)})
}

// startsNow reports whether a job's schedule begins whenever it is submitted.
func startsNow(j *Job) bool {
	parts := repeating().FindStringSubmatch(strings.TrimSpace(j.Schedule))
	return strings.TrimSpace(j.Schedule) == "" || parts != nil && parts[2] == ""
}

// sameButForStart reports whether a completed job repeats the stored one, apart from their starts.
func sameButForStart(stored, sent Job) bool {
	// Earlier releases filled in PT60S. That is no edit of a job whose schedule ends, because whether
	// such a job runs again depends on whether it was edited.
	parts := repeating().FindStringSubmatch(stored.Schedule)
	ends := parts != nil && parts[1] != ""
	if ends && stored.Epsilon == "PT60S" && sent.Epsilon == NoEpsilon {
		sent.Epsilon = stored.Epsilon
	}

	for _, j := range []*Job{&stored, &sent} {
		if parts := repeating().FindStringSubmatch(j.Schedule); parts != nil {
			j.Schedule = parts[1] + "/" + parts[3]
		}
	}
	sent.hostRoots = stored.hostRoots // they come from the policy, and are no edit
	return bytes.Equal(encodeSpec(stored), encodeSpec(sent))
}
