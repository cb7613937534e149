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

	jobapi "github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/cli/apply"
	"github.com/meros-project/meros/master/client"
)

const secretUsersTimeout = 5 * time.Second

// SecretUsers returns, by secret, the apps, pods, jobs, schedules and objects that name it and that the caller may view.
// The error names the first framework that did not answer; the others' users are returned with it.
func SecretUsers(cmd *cobra.Command, master *client.Client) (_ map[string][]string, unanswered error) {
	s, users := sideSession(cmd, master), map[string][]string{}
	defer s.close()
	for _, list := range [][2]string{{marathonName, "/v2/apps"}, {marathonName, "/v2/pods"}, {chronosName, "/v1/scheduler/jobs"}} {
		ctx, cancel := silence.Limit(cmd.Context(), secretUsersTimeout)
		var answer json.RawMessage
		api, err := s.connect(ctx, list[0], list[0], "")
		if err == nil {
			err = api.do(ctx, http.MethodGet, list[1], nil, &answer)
		}
		cancel()
		unanswered = cmp.Or(unanswered, asUnanswered(list[0], err))

		var all struct{ Apps []json.RawMessage }
		if json.Unmarshal(answer, &all) != nil {
			_ = json.Unmarshal(answer, &all.Apps) // pods and jobs come as a bare list
		}
		for _, def := range all.Apps {
			var user struct{ ID, Name string }
			_ = json.Unmarshal(def, &user) // the framework wrote it
			for _, name := range apply.StoredSecrets(def) {
				users[name] = append(users[name], cmp.Or(user.ID, user.Name))
			}
		}
	}
	return users, cmp.Or(unanswered, addOldVersions(cmd, s, users), addLaunchers(cmd, s, users), addObjects(cmd, s, users))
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

// addOldVersions adds the apps and pods that still have instances of an earlier version which names
// a secret, as during an upgrade that is stuck.
func addOldVersions(cmd *cobra.Command, s *restSession, users map[string][]string) (unanswered error) {
	ctx, cancel := silence.Limit(cmd.Context(), secretUsersTimeout)
	defer cancel()
	api, err := s.connect(ctx, marathonName, marathonName, "")
	if err != nil {
		return asUnanswered(marathonName, err)
	}

	marathon := marathonapi.Client(api.do)
	versions, err := marathon.OutdatedVersions(ctx)
	unanswered = asUnanswered(marathonName, err)
	for _, v := range versions {
		def, err := marathon.Definition(ctx, v.Ref, v.Version)
		unanswered = cmp.Or(unanswered, asUnanswered(marathonName, err))
		for _, name := range apply.StoredSecrets(def) {
			if !slices.Contains(users[name], v.ID) {
				users[name] = append(users[name], v.ID)
			}
		}
	}
	return unanswered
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
		unanswered = fmt.Errorf("ask %s: it is not connected to the leading master", away[0])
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
	counts, err := jobs.Count(ctx, jobapi.Filter{})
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
