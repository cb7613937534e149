package work

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/cli/apply"
	"github.com/meros-project/meros/master/client"
)

const secretUsersTimeout = 5 * time.Second

// SecretUsers returns, by secret, the apps, pods, jobs, schedules and objects that name it and that
// the caller may view. The error names the first framework that did not answer; the others' users
// are returned with it.
func SecretUsers(cmd *cobra.Command, master *client.Client) (_ map[string][]string, unanswered error) {
	s, users := sideSession(cmd, master), map[string][]string{}
	defer s.close()
	ctx, cancel := silence.Limit(cmd.Context(), secretUsersTimeout)
	schedulers, err := s.schedulers(ctx, func([]string) bool { return false })
	cancel()
	unanswered = asUnanswered("the masters", err)

	for _, which := range schedulers {
		unanswered = cmp.Or(unanswered, addScheduler(cmd, s, which, users))
	}
	return users, cmp.Or(unanswered, addLaunchers(cmd, s, users), addObjects(cmd, s, users))
}

// addScheduler adds the apps and pods of a Marathon, or the jobs of a Chronos.
func addScheduler(cmd *cobra.Command, s *restSession, which scheduler, users map[string][]string) (unanswered error) {
	ctx, cancel := silence.Limit(cmd.Context(), secretUsersTimeout)
	defer cancel()
	api, err := s.findScheduler(ctx, which)
	if err != nil {
		return asUnanswered(which.name, err)
	}

	add := func(user string, def json.RawMessage) {
		for _, secret := range apply.StoredSecrets(def) {
			if name := which.qualify(user); !slices.Contains(users[secret], name) {
				users[secret] = append(users[secret], name)
			}
		}
	}
	if which.kind == chronosName {
		return asUnanswered(which.name, addListed(cmd, api, "/v1/scheduler/jobs", add))
	}
	return cmp.Or(
		asUnanswered(which.name, addListed(cmd, api, "/v2/apps", add)),
		asUnanswered(which.name, addListed(cmd, api, "/v2/pods", add)),
		asUnanswered(which.name, addOldVersions(cmd, api, add)))
}

// addListed calls add for each definition in the list at a path.
func addListed(cmd *cobra.Command, api *restAPI, path string, add func(user string, def json.RawMessage)) error {
	ctx, cancel := silence.Limit(cmd.Context(), secretUsersTimeout)
	defer cancel()
	var answer json.RawMessage
	if err := api.do(ctx, http.MethodGet, path, nil, &answer); err != nil {
		return err
	}

	var all struct{ Apps []json.RawMessage }
	if json.Unmarshal(answer, &all) != nil {
		_ = json.Unmarshal(answer, &all.Apps) // pods and jobs come as a bare list
	}
	for _, def := range all.Apps {
		var user struct{ ID, Name string }
		_ = json.Unmarshal(def, &user) // the framework wrote it
		add(cmp.Or(user.ID, user.Name), def)
	}
	return nil
}

// addObjects adds the objects of controllers whose tasks name a secret.
func addObjects(cmd *cobra.Command, s *restSession, users map[string][]string) (unanswered error) {
	ctx, cancel := silence.Limit(cmd.Context(), secretUsersTimeout)
	defer cancel()
	kinds, err := s.kinds(ctx)
	unanswered = asUnanswered("the masters", err)

	for _, kind := range kinds {
		var objects []kindapi.Object
		api, err := s.findKind(ctx, kind)
		if err == nil {
			objects, err = listObjects(ctx, api, kind, nil)
		}
		if !errors.Is(err, errNoKind) {
			unanswered = cmp.Or(unanswered, asUnanswered(kind, err))
		}
		for _, o := range objects {
			for _, secret := range o.Secrets {
				users[secret] = append(users[secret], kind+"/"+o.Name)
			}
		}
	}
	return unanswered
}

// addOldVersions calls add for the earlier versions of apps and pods that still have instances, as
// during an upgrade that is stuck.
func addOldVersions(cmd *cobra.Command, api *restAPI, add func(user string, def json.RawMessage)) error {
	ctx, cancel := silence.Limit(cmd.Context(), secretUsersTimeout)
	defer cancel()
	marathon := marathonapi.Client(api.do)
	versions, firstErr := marathon.OutdatedVersions(ctx)
	for _, v := range versions {
		def, err := marathon.Definition(ctx, v.Ref, v.Version)
		firstErr = cmp.Or(firstErr, err)
		add(v.ID, def)
	}
	return firstErr
}

// asUnanswered returns nil if the framework does not exist, or shows the caller nothing.
func asUnanswered(framework string, err error) error {
	missing, isMissing := errors.AsType[notRunning](err)
	refusal, isRefusal := errors.AsType[*client.Error](err)
	if err == nil || isMissing && !missing.away || isRefusal && refusal.Status == http.StatusForbidden {
		return nil
	}
	return fmt.Errorf("ask %s: %w", framework, err)
}

// addLaunchers adds the open jobs and the schedules that name a secret, in any launcher.
func addLaunchers(cmd *cobra.Command, s *restSession, users map[string][]string) (unanswered error) {
	ctx, cancel := silence.Limit(cmd.Context(), secretUsersTimeout)
	defer cancel()
	names, away, err := jobclient.RegisteredLaunchers(ctx, s.master)
	unanswered = asUnanswered("the masters", err)
	if len(away) > 0 {
		unanswered = asUnanswered(away[0], errDisconnected)
	}

	for _, name := range names {
		jobs, err := findLauncher(ctx, s, name)
		if err == nil {
			err = addJobs(ctx, jobs, users)
		}
		unanswered = cmp.Or(unanswered, asUnanswered(name, err))
	}
	if slices.Contains(names, jobclient.BuiltIn) {
		return unanswered
	}

	// A tenant uses the batch queue without seeing its framework.
	api, err := s.connect(ctx, jobclient.BuiltIn, "launcher", "")
	if err == nil {
		err = addJobs(ctx, jobclient.New(api.do), users)
	}
	return cmp.Or(unanswered, asUnanswered(jobclient.BuiltIn, err))
}

func addJobs(ctx context.Context, jobs *jobclient.Client, users map[string][]string) error {
	counts, err := jobs.Count(ctx, job.Filter{})
	if err != nil {
		return err
	}
	for _, c := range counts {
		for _, secret := range c.Secrets {
			users[secret] = append(users[secret], cmp.Or(c.Name, "a job without a name"))
		}
	}

	schedules, err := jobs.Periodics(ctx)
	for _, p := range schedules {
		for _, secret := range p.Secrets {
			users[secret] = append(users[secret], "schedule "+p.Name)
		}
	}
	return err
}
