package history

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

// MaxLimit is the most records that one query returns.
const MaxLimit = 10_000

// A Query selects records. Fields that are zero select all. It travels to the slaves as JSON.
type Query struct {
	Framework offer.FrameworkID `json:"framework,omitzero"`
	Slave     offer.SlaveID     `json:"slave,omitzero"`
	ID        offer.TaskID      `json:"id,omitzero"`
	// Name is a task's name or ID in any letter case, or the beginning of its ID.
	Name string `json:"name,omitzero"`
	// Role includes the roles below it.
	Role string `json:"role,omitzero"`
	// Words, in lower case, must each occur in the name, the ID, the role, the framework's name, or
	// the slave's ID or host name.
	Words []string `json:"words,omitzero"`
	// Since and Until bound the time of the end. Until is exclusive.
	Since time.Time `json:"since,omitzero"`
	Until time.Time `json:"until,omitzero"`
	// State is ignored unless it is terminal.
	State offer.State `json:"state,omitzero"`
	// Failed selects the tasks that have neither finished nor been killed.
	Failed bool `json:"failed,omitzero"`
	// Live, with Slave, Framework and ID, prefers a run that has not ended.
	Live bool `json:"live,omitzero"`
	// Viewer spares the slaves from sending what the leader would drop; nil means all.
	Viewer *Viewer `json:"viewer,omitzero"`
	// Output asks for a task's output instead of records. Only Archive.Keep sets it.
	Output *OutputPart `json:"output,omitzero"`

	// Hostname names a slave for Words; nil means that no host name matches.
	Hostname func(offer.SlaveID) string `json:"-"`

	Before *Key `json:"-"` // only records after this one, in the order of an answer
	Limit  int  `json:"-"` // from 1 to MaxLimit
}

// A Viewer is a caller with its part of the policy.
type Viewer struct {
	Principal access.Principal `json:"principal"`
	Policy    *access.Policy   `json:"policy"`
}

// filter returns a function that reports whether the viewer may see a record. It accepts nil.
func (v *Viewer) filter(ctx context.Context) func(*Record) bool {
	if v != nil && v.Policy != nil {
		if table, err := access.Compile(v.Policy); err == nil { // the policy may be of a later release
			return func(r *Record) bool {
				err := table.Authorize(ctx, v.Principal, access.ViewFramework, r.Object())
				denial, _ := errors.AsType[*access.Denial](err)
				return denial == nil || denial.AuditOnly
			}
		}
	}
	return func(*Record) bool { return true }
}

// Failed reports whether a task in this state has ended without finishing or being killed.
func Failed(s offer.State) bool { return s.Terminal() && s != offer.Finished && s != offer.Killed }

func (q *Query) wantsState(s offer.State) bool {
	return (!q.State.Terminal() || s == q.State) && (!q.Failed || Failed(s))
}

// Matches reports whether the query selects an ended task. It ignores Viewer.
func (q *Query) Matches(r *Record) bool {
	switch {
	case q.ID != "" && r.ID != q.ID, q.Framework != "" && r.Framework != q.Framework, q.Slave != "" && r.Slave != q.Slave,
		!q.wantsState(r.State),
		r.Ended.Before(q.Since), !q.Until.IsZero() && !r.Ended.Before(q.Until), q.Before != nil && r.Compare(q.Before) <= 0,
		q.Role != "" && r.Role != q.Role && !resource.IsDescendant(r.Role, q.Role):
		return false
	case q.Name != "" && !strings.EqualFold(r.Name, q.Name) && !strings.EqualFold(string(r.ID), q.Name) && !strings.HasPrefix(string(r.ID), q.Name):
		return false
	}
	return !slices.ContainsFunc(q.Words, func(word string) bool { return !r.contains(word) && !q.inHostname(r.Slave, word) })
}

func (q *Query) inHostname(slave offer.SlaveID, word string) bool {
	return q.Hostname != nil && strings.Contains(strings.ToLower(q.Hostname(slave)), word)
}

func (r *Record) contains(word string) bool {
	for _, text := range [...]string{r.Name, string(r.ID), r.Role, r.FrameworkName, string(r.Slave)} {
		if strings.Contains(strings.ToLower(text), word) {
			return true
		}
	}
	// The tasks of the app /shop/api have IDs that begin with shop_api.
	app := strings.ReplaceAll(strings.Trim(word, "/"), "/", "_")
	return app != word && app != "" && strings.Contains(strings.ToLower(string(r.ID)), app)
}

// ParseTime reads a time, or an age such as 90m or 7d that counts back from now. A time without a
// zone is in that of now. Empty text gives the zero time.
func ParseTime(text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	age, err := time.ParseDuration(strings.ToLower(text))
	if days, ok := strings.CutSuffix(strings.ToLower(text), "d"); ok {
		var n uint64
		n, err = strconv.ParseUint(days, 10, 16)
		age = time.Duration(n) * 24 * time.Hour
	}
	t := now.Add(-age)
	for _, layout := range []string{time.RFC3339, time.DateOnly, time.DateTime, "2006-01-02 15:04", "2006-01-02T15:04:05", "2006-01-02T15:04"} {
		if err != nil {
			t, err = time.ParseInLocation(layout, strings.ToUpper(text), now.Location())
		}
	}
	if year := t.UTC().Year(); err != nil || age < 0 || year < 1971 || year > 2200 {
		return time.Time{}, fmt.Errorf("must be an age such as 90m, 24h or 7d, or a time from 1971 to 2200 such as %s or %s",
			now.Format(time.DateOnly), now.Format(time.RFC3339))
	}
	return t, nil
}
