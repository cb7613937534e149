package work

import (
	"cmp"
	"encoding/json"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/cli/apply"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
)

const secretUsersTimeout = 5 * time.Second

// SecretUsers returns, by secret, the apps, pods and jobs that name it and that the caller may view.
// It leaves out a framework that it does not find, and prints a notice for one that does not answer.
func SecretUsers(cmd *cobra.Command, master *client.Client) map[string][]string {
	s, users := sideSession(cmd, master), map[string][]string{}
	defer s.close()
	for _, list := range [][2]string{{marathonName, "/v2/apps"}, {marathonName, "/v2/pods"}, {chronosName, "/v1/scheduler/jobs"}} {
		ctx, cancel := silence.Limit(cmd.Context(), secretUsersTimeout)
		var answer json.RawMessage
		if api, err := s.connect(ctx, list[0], list[0], ""); err == nil {
			if err := api.do(ctx, http.MethodGet, list[1], nil, &answer); err != nil {
				cmdutil.PrintNotice(cmd.ErrOrStderr(), "%s may have further users of secrets: %v", list[0], err)
			}
		}
		cancel()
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
	return users
}
