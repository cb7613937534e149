package work

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/internal/api/serviceapi"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/cli/apply"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

// controllerFlag gives the address of a controller.
const controllerFlag = "controller"

var errNoKind = errors.New("no running controller serves it")

// kinds lists the kinds whose frameworks the caller may see. A tenant may use others too.
func (s *restSession) kinds(ctx context.Context) ([]string, error) {
	return serviceapi.Kinds(ctx, s.master)
}

// findKind returns the API of a controller. A framework that merely has the kind's name gets no spec.
func (s *restSession) findKind(ctx context.Context, kind string) (*restAPI, error) {
	api, err := s.connect(ctx, kind, controllerFlag, *s.addresses[controllerFlag])
	if refusal, ok := errors.AsType[*client.Error](err); ok && refusal.Status == http.StatusForbidden {
		return nil, s.explainDeniedKind(ctx, kind, err)
	}
	if missing, is := errors.AsType[notRunning](err); is && missing.away {
		// Not errNoKind, which callers take to mean that there are no such objects.
		return nil, fmt.Errorf("kind %q: its controller is not connected to the leading master; see meros status", kind)
	}
	if err == nil && api.successor == nil || err != nil && !errors.As(err, new(notRunning)) {
		return api, err
	}
	kinds, _ := s.kinds(ctx) // without them, only a reserved name counts
	if err == nil {
		if f, _ := serviceapi.LookUp(ctx, s.master, kind); f.Verified || slices.Contains(kinds, kind) {
			return api, nil
		}
	}
	return nil, fmt.Errorf("kind %q: %w (known kinds: %s)", kind, errNoKind, cmp.Or(strings.Join(kinds, ", "), "none"))
}

// explainDeniedKind rewords the denial of a kind that the caller's rules do not name. The masters deny
// it whether or not it exists, and most often it is a name in the place of a kind.
func (s *restSession) explainDeniedKind(ctx context.Context, kind string, denial error) error {
	var me struct{ Kinds []string }
	if err := s.master.Do(ctx, http.MethodGet, "/access/whoami", nil, &me); err != nil || slices.Contains(me.Kinds, kind) {
		return denial
	}
	return deniedKind{kind: kind, allowed: me.Kinds, denial: denial}
}

type deniedKind struct {
	kind    string
	allowed []string
	denial  error
}

func (e deniedKind) Unwrap() error { return e.denial }

func (e deniedKind) Error() string {
	return fmt.Sprintf("kind %q: no such kind, or you are not allowed to use it (your kinds of objects: %s); meros get lists your work with its kinds",
		e.kind, cmp.Or(strings.Join(e.allowed, ", "), "none"))
}

func otherKind(wanted, served string) error {
	return fmt.Errorf("kind %q: that controller serves the kind %.80q", wanted, served)
}

func getObject(ctx context.Context, api *restAPI, kind, name string) (*kindapi.Object, error) {
	o := &kindapi.Object{}
	err := api.do(ctx, http.MethodGet, "/v1/objects/"+name, nil, o)
	if err == nil && o.Kind != kind {
		err = otherKind(kind, o.Kind)
	}
	return o, err
}

func listObjects(ctx context.Context, api *restAPI, kind string, labels []string) ([]kindapi.Object, error) {
	var list kindapi.List
	target := url.URL{Path: "/v1/objects", RawQuery: url.Values{"label": labels}.Encode()}
	if err := api.do(ctx, http.MethodGet, target.String(), nil, &list); err != nil {
		return nil, err
	}
	if list.Kind != kind {
		return nil, otherKind(kind, list.Kind)
	}
	return list.Objects, nil
}

// resolveObject finds KIND/NAME, or NAME among the kinds that the caller sees. It may return nil.
func (r *resolver) resolveObject(known *inventory, text string) (*subject, error) {
	ctx, cancel := silence.Limit(r.cmd.Context(), lookupTimeout)
	defer cancel()
	kind, name, qualified := strings.Cut(strings.ToLower(text), "/")
	kinds := []string{kind}
	if !qualified {
		name = kind
		kinds, _ = r.kinds(ctx) // the master has just listed its frameworks
	}
	var found []*subject
	for _, kind := range kinds {
		_, badKind := apply.CheckName("kind", kind)
		if _, badName := apply.CheckName("name", name); badKind != nil || badName != nil {
			continue
		}
		var o *kindapi.Object
		api, err := r.findKind(ctx, kind)
		if err == nil {
			o, err = getObject(ctx, api, kind, name)
		}
		if err == nil {
			found = append(found, known.objectSubject(o))
		} else if !knowsNothing(err) && !errors.Is(err, errNoKind) {
			cmdutil.PrintNotice(r.cmd.ErrOrStderr(), "warning: cannot ask the controller of %s: %s", kind, cmdutil.OneLine(err))
		}
	}
	return choose(text, found)
}

func (v *inventory) objectSubject(o *kindapi.Object) *subject {
	ofController := v.runBy(o.Kind)
	s := &subject{kind: kindObject, id: o.Kind + "/" + o.Name, match: byName, detail: o.State(), object: o, owns: func(t client.Task) bool {
		kind, name, _, _ := kindapi.ParseTaskID(t.ID)
		return kind == o.Kind && name == o.Name && ofController(t)
	}}
	s.tasks = slices.DeleteFunc(slices.Clone(v.tasks), func(t client.Task) bool { return !s.owns(t) })
	return s
}

// objectTasks returns the present or last attempt of each of an object's tasks. If there is none, as
// between two runs of a schedule, it returns the last task that has ended.
func (s *subject) objectTasks() []client.Task {
	listed := map[offer.TaskID]bool{}
	for _, t := range s.object.Tasks {
		listed[t.ID] = true
	}
	tasks := slices.DeleteFunc(slices.Clone(s.tasks), func(t client.Task) bool { return t.State.Terminal() && !listed[t.ID] })
	if len(tasks) == 0 {
		return s.tasks[max(0, len(s.tasks)-1):]
	}
	return tasks
}

// objectOutput is objectTasks with those that only the slaves remember, as after a failover. It warns of
// tasks that nobody knows.
func (s *subject) objectOutput(within offer.FrameworkID, history func(client.HistoryFilter) ([]client.Task, error), warnings io.Writer) ([]client.Task, error) {
	known := map[offer.TaskID]bool{}
	for _, t := range s.tasks {
		known[t.ID] = true
	}
	found := func(t kindapi.Task) bool { return known[t.ID] || t.Slave == "" && t.Failures == 0 }
	missing := slices.DeleteFunc(slices.Clone(s.object.Tasks), found)
	if len(missing) == 0 && len(s.tasks) > 0 {
		return s.objectTasks(), nil
	}
	ended, err := history(client.HistoryFilter{Framework: within, Name: s.object.Kind + "~" + s.object.Name + "~"})
	if err != nil && len(s.tasks) == 0 {
		return nil, err
	}
	ended = slices.DeleteFunc(ended, func(t client.Task) bool { return known[t.ID] || !s.owns(t) })
	slices.Reverse(ended)
	for _, t := range ended {
		known[t.ID] = true
	}
	s.tasks = append(ended, s.tasks...)
	if missing = slices.DeleteFunc(missing, found); len(missing) > 0 {
		cmdutil.PrintNotice(warnings, "warning: found no output of %d of the tasks, such as %s, which is %s", len(missing), missing[0].ID, missing[0].Condition())
	}
	return s.objectTasks(), nil
}
