package work

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"

	"github.com/meros-project/meros/internal/api/serviceapi"
	"github.com/meros-project/meros/offer/resource"
)

var errDisconnected = errors.New("it is not connected to the leading master")

// A scheduler is one Marathon or Chronos.
type scheduler struct {
	kind string // marathonName or chronosName
	name string // of its framework
}

// schedulers returns the Marathons and Chronoses that the caller may see. Those with the default names
// come first, and are returned even with an error: a tenant uses them without seeing their frameworks.
// Any other is left out if skip is true of its roles.
func (s *restSession) schedulers(ctx context.Context, skip func(roles []string) bool) ([]scheduler, error) {
	var answer struct {
		Frameworks []struct {
			Name   string
			Roles  []string
			Labels []resource.Label
		}
	}
	err := s.master.Do(ctx, http.MethodGet, "/frameworks", nil, &answer)

	all := []scheduler{{marathonName, marathonName}, {chronosName, chronosName}}
	for _, f := range answer.Frameworks {
		found := scheduler{serviceapi.SchedulerKind(f.Labels), f.Name}
		if found.kind != "" && !slices.Contains(all, found) && !skip(f.Roles) {
			all = append(all, found)
		}
	}
	return all, err
}

// findScheduler is find for a scheduler of any name.
func (s *restSession) findScheduler(ctx context.Context, which scheduler) (*restAPI, error) {
	if which.name == which.kind {
		return s.find(ctx, which.name)
	}
	api, err := s.connect(ctx, url.PathEscape(which.name), "", "")
	if missing, is := errors.AsType[notRunning](err); is && missing.away { // its advice fits the default names only
		return nil, errDisconnected
	}
	return api, err
}

// title is the scheduler's name in a sentence.
func (s scheduler) title() string {
	return cmp.Or(map[string]string{marathonName: "Marathon", chronosName: "Chronos"}[s.name], s.name)
}

// qualify says where an app or a job is, unless its scheduler has the default name.
func (s scheduler) qualify(work string) string {
	if s.name == s.kind {
		return work
	}
	return work + " in " + s.name
}
