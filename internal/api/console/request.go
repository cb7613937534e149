package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/auth/visibility"
	"github.com/meros-project/meros/internal/base/httpjson"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// A request is one rendering of a page, or one action.
type request struct {
	*http.Request
	s     *Server
	query url.Values
	snap  *snapshot
	now   time.Time

	title   string
	refresh bool          // a live page has been rendered before
	waited  time.Duration // for other servers
}

// begin returns a request with a snapshot of the cluster. The request is usable for rendering an
// error even if there is none.
func (s *Server) begin(r *http.Request) (*request, error) {
	q := &request{Request: r, s: s, query: r.URL.Query(), now: time.Now()}
	if p, _ := access.PrincipalFrom(r.Context()); p.Anonymous() {
		if err := q.check(access.ViewCluster, access.Object{}); err != nil {
			return q, err
		}
	}
	q.snap = s.snapshot(r.Context())
	q.now = time.Now()
	if q.snap == nil {
		return q, q.explainNoLeader()
	}
	return q, nil
}

func errNoLeader() error {
	return failf(http.StatusServiceUnavailable, "No master leads just now. An election needs a majority of the masters.")
}

// check is access.Check, but a live page is audited once and not at each refresh.
func (q *request) check(a access.Action, o access.Object) error {
	if q.refresh && q.can(a, o) {
		return nil
	}
	return access.Check(q.Context(), a, o)
}

func (q *request) can(a access.Action, o access.Object) bool { return access.Can(q.Context(), a, o) }

func (q *request) seesCluster() bool { return q.can(access.ViewCluster, access.Object{}) }

func (q *request) seesFramework(f *offer.Framework) bool {
	return q.can(access.ViewFramework, visibility.OfFramework(*f))
}

// sees reports whether the reader may see a framework. One that the master has forgotten is
// visible only to those who see all.
func (q *request) sees(id offer.FrameworkID) bool {
	f, _ := q.snap.view.Framework(id)
	return q.seesFramework(&f.Framework)
}

// seesTask is sees, but also true of the reader's own task in a framework that runs work for others.
func (q *request) seesTask(framework offer.FrameworkID, task offer.TaskID) bool {
	f, _ := q.snap.view.Framework(framework)
	if q.seesFramework(&f.Framework) {
		return true
	}
	return visibility.RunsForOthers(&f.Framework) && q.can(access.ViewFramework, visibility.OfTask(f.Framework, task))
}

// scanTasks calls each for the visible tasks that pass keep, of one framework or of all. A tenant sees
// the tasks of its apps and jobs, although it does not see Marathon or Chronos.
func (q *request) scanTasks(framework offer.FrameworkID, keep func(*mastercore.TaskBrief) bool, each func(*mastercore.TaskBrief)) {
	shared := map[offer.FrameworkID]*offer.Framework{} // their tasks are checked one by one
	q.snap.view.ScanTasks(func(f *offer.Framework) bool {
		switch {
		case framework != "" && f.ID != framework:
			return false
		case q.seesFramework(f):
			return true
		case visibility.RunsForOthers(f):
			shared[f.ID] = f
			return true
		}
		return false
	}, func(t *mastercore.TaskBrief) bool {
		if f := shared[t.Framework]; keep(t) && (f == nil || q.can(access.ViewFramework, visibility.OfTask(*f, t.ID))) {
			each(t)
		}
		return true
	})
}

// param returns a parameter of the query without surrounding space.
func (q *request) param(name string) string { return strings.TrimSpace(q.query.Get(name)) }

// choice returns a parameter that must be empty or one of allowed, in any letter case.
func (q *request) choice(name string, allowed ...string) (string, error) {
	value := strings.ToLower(q.param(name))
	if value != "" && !slices.Contains(allowed, value) {
		return "", failf(http.StatusBadRequest, "The parameter %s is %.40q (allowed: %s).", name, q.param(name), strings.Join(allowed, ", "))
	}
	return value, nil
}

// number returns a parameter between least and most, or otherwise if it is absent.
func (q *request) number(name string, otherwise, least, most int64) (int64, error) {
	text := q.param(name)
	if text == "" {
		return otherwise, nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < least || n > most {
		return 0, failf(http.StatusBadRequest, "The parameter %s is %.40q (allowed: a number from %d to %d).", name, text, least, most)
	}
	return n, nil
}

const (
	pageSize = 50
	maxPage  = 1_000_000
)

// A pager is the footer of a list. From and To count from 1.
type pager struct {
	From, To, Total int
	Prev, Next      string
}

// pageNumber returns the page that is asked for, from 1.
func (q *request) pageNumber() (int, error) {
	n, err := q.number("page", 1, 1, maxPage)
	return int(n), err
}

// pager places a page in a list. A page beyond the end is the last one, because lists shrink.
func (q *request) pager(page, total int) pager {
	last := max((total+pageSize-1)/pageSize, 1)
	page = min(page, last)
	p := pager{From: (page-1)*pageSize + 1, To: min(page*pageSize, total), Total: total}
	if page > 1 {
		p.Prev = q.with("page", strconv.Itoa(page-1))
	}
	if page < last {
		p.Next = q.with("page", strconv.Itoa(page+1))
	}
	return p
}

// paged returns the page of all that is asked for.
func paged[T any](q *request, all []T) ([]T, pager, error) {
	page, err := q.pageNumber()
	if err != nil {
		return nil, pager{}, err
	}
	p := q.pager(page, len(all))
	return all[p.From-1 : p.To], p, nil
}

// with returns the address of this page with one parameter changed.
func (q *request) with(name, value string) string {
	query := q.URL.Query()
	query.Set(name, value)
	return strings.TrimPrefix(q.URL.Path, "/ui/") + "?" + query.Encode()
}

// link returns the relative address of a page with pairs of names and values. Empty values are left out.
func link(page string, pairs ...any) string {
	separator := "?"
	for i := 0; i+1 < len(pairs); i += 2 {
		if value := fmt.Sprint(pairs[i+1]); value != "" {
			page += fmt.Sprintf("%s%s=%s", separator, pairs[i], url.QueryEscape(value))
			separator = "&"
		}
	}
	return page
}

// A failure is an error in a sentence for the reader, with its HTTP status.
type failure struct {
	Status  int
	Message string
}

func (f *failure) Error() string { return f.Message }

func failf(status int, format string, args ...any) error {
	return &failure{status, fmt.Sprintf(format, args...)}
}

func failureOf(err error) *failure {
	if f, ok := errors.AsType[*failure](err); ok {
		return f
	}
	status := http.StatusInternalServerError
	denial, _ := errors.AsType[*access.Denial](err)
	refusal, _ := errors.AsType[*offer.Refusal](err)
	switch {
	case denial != nil && denial.Principal.Anonymous():
		return &failure{http.StatusUnauthorized, "This cluster needs to know who you are."}
	case denial != nil:
		status = http.StatusForbidden
	case errors.Is(err, access.ErrUnavailable), refusal != nil && refusal.Reason == offer.ReasonNotLeader:
		status = http.StatusServiceUnavailable
	case errors.Is(err, context.DeadlineExceeded):
		status = http.StatusGatewayTimeout
	case refusal != nil:
		return &failure{http.StatusConflict, sentence(refusal.Message)}
	}
	return &failure{status, sentence(err.Error())}
}

func replyError(w http.ResponseWriter, err error) {
	f := failureOf(err)
	// The script reads "message", and clients of the master's API read "error".
	httpjson.Reply(w, f.Status, map[string]string{"message": f.Message, "error": f.Message})
}
