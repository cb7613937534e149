package work

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	jobapi "github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/cli/apply"
	"github.com/meros-project/meros/master/client"
)

const secretUsersTimeout = 5 * time.Second

// SecretUsers returns, by secret, the apps, pods, jobs and functions that name it and that the caller may view.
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
	return users, cmp.Or(unanswered, addFunctions(cmd, s, users))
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

// addFunctions adds the functions whose open calls name a secret, in any launcher.
func addFunctions(cmd *cobra.Command, s *restSession, users map[string][]string) (unanswered error) {
	ctx, cancel := silence.Limit(cmd.Context(), secretUsersTimeout)
	defer cancel()
	names, _ := jobclient.Launchers(ctx, s.master) // the caller may lack the right to list frameworks
	for _, name := range names {
		var counts []jobapi.Count
		jobs, err := findLauncher(ctx, s, name)
		if err == nil {
			counts, err = jobs.Count(ctx, jobapi.Filter{})
		}
		unanswered = cmp.Or(unanswered, asUnanswered(name, err))
		for _, c := range counts {
			for _, secret := range c.Secrets {
				users[secret] = append(users[secret], c.Name)
			}
		}
	}
	return unanswered
}
