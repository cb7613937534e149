package work

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/top"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
)

// firstTop calls fetch, which sends query. The leader matches most names by itself, which saves listing
// all tasks. Any other name is resolved as for meros status, and replaced in query.
func (r *resolver) firstTop(query url.Values, fetch func() (top.Result, error)) (top.Result, error) {
	name := query.Get("name")
	result, err := fetch()
	if err != nil || name == "" || len(result.Rows) > 0 {
		return result, err
	}
	query.Del("name")
	s, err := r.resolve(name)
	switch unknown := errors.Is(err, client.ErrNotFound); {
	case unknown && name == "list":
		return fetch()
	case unknown:
		return result, fmt.Errorf("no running task or app matches %.80q; meros top apps lists them", name)
	case err != nil:
		return result, err
	}
	selectSubject(query, s)
	result, err = fetch()
	if err != nil || len(result.Rows) > 0 {
		return result, err
	}
	if query.Get("role") != "" || query.Get("slave_id") != "" {
		return result, fmt.Errorf("%s has no running task that matches --role and --slave", s)
	}
	return result, fmt.Errorf("%s has no running task; see meros status %s", s, cmdutil.ShellWord(name))
}

// selectSubject narrows a query of GET /top to the tasks of s.
func selectSubject(query url.Values, s *subject) {
	switch s.kind {
	case kindTask:
		query.Set("framework_id", string(s.tasks[0].Framework))
		query.Set("name", s.id)
	case kindRun:
		query.Set("framework_id", string(s.framework))
	case kindBatch:
		query.Set("framework_id", s.batch.Framework)
		selectJob(query, s.id, s.batch.Members)
	default:
		query.Set("app", s.id)
		if live := s.live(); len(live) > 0 {
			query.Set("framework_id", string(live[0].Framework))
		}
	}
}

func selectJob(query url.Values, id string, members []string) {
	switch {
	case len(members) == 0:
		query.Set("job", id)
	case slices.Equal(members, top.Ranks(members[0], len(members))): // all IDs might not fit in a request
		query.Set("job", members[0])
		query.Set("ranks", strconv.Itoa(len(members)))
	default:
		query["job"] = members
	}
}

func completeTopArgument(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	by, name, err := parseTopArguments(args)
	if err != nil || name != "" {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	kinds := "TASK|APP|JOB|RUN"
	switch by {
	case top.ByRoles:
		kinds = "ROLE"
	case top.BySlaves:
		kinds = "SLAVE"
	}
	names := askForNames(cmd, sourcesOf(cmd, kinds), typed)
	if len(args) == 0 {
		names = append(offerNames(top.Groupings(), typed), names...)
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}
