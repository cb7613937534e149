package launcher

import (
	"context"
	"net/http"

	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/httpguard"
)

// SkipField lets all open calls of a function, with their steps and clean-ups, run on builds that lack
// a field. Its value is then lost. The field is a JSON key as the problem calls-parked names it, and is
// skipped at any depth of inputs, checkpoints and steps' results. Calls that are parked for it go on.
//
// SkipField returns how many calls it has changed. It affects no other field, no later call and no later
// round of a workflow. It works in batches, as RetryAll does, and is safe to repeat. It refuses a field
// if the function's calls are parked only for others, and more than 64 fields for one call.
func (l *Launcher) SkipField(ctx context.Context, function, field string) (int, error) {
	done, err := l.repairAll(ctx, queue.Admin{Op: queue.SkipField, Field: field}, job.Filter{Names: []string{function}})
	return done.Count, err
}

// skipField takes the parameter field besides those of a filter.
func (a *api) skipField(r *http.Request) (any, error) {
	values := r.URL.Query()
	fields, names := values["field"], values["name"]
	if len(fields) != 1 || len(names) != 1 {
		return nil, invalid("the parameters have %d of name and %d of field (allowed: one of each)", len(names), len(fields))
	}

	values.Del("field")
	filter := r.Clone(r.Context())
	filter.URL.RawQuery = values.Encode()
	answer, err := a.changeAll(queue.Admin{Op: queue.SkipField, Field: fields[0]})(filter)
	if err == nil {
		httpguard.LogDeletion(a.l.log, r, "filter", r.URL.RawQuery)
	}
	return answer, err
}
