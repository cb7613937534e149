//go:build integration

package aging

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

// In the masters' launcher and in a program's, a schedule stops when its user is no longer the tenant's.
func TestSchedule_DoesNotOutliveItsRights(t *testing.T) {
	inCluster(t, "Cluster", func(c *cluster) {
		c.run("tenant add shop")
		token, err := c.master.Master().CreateToken(c.t.Context(), pki.TokenSpec{Principal: "ann", Groups: []string{"shop"}, TTL: day})
		require.NoError(c.t, err)
		f := c.master.Framework("")
		ann, err := client.New(client.Config{Masters: []string{firstMaster}, TLS: f.TLS, TLSDomain: f.TLSDomain, Token: token.Token})
		require.NoError(c.t, err)
		defer ann.Close()
		setUser := func(user string) {
			var p access.Policy
			require.NoError(c.t, json.Unmarshal([]byte(c.run("acl show --json")), &p))
			for i, r := range p.Rules {
				if len(r.Users) > 0 && r.Principals[0] == "group:shop" {
					p.Rules[i].Users = []string{user}
				}
			}
			p.Rules = append(p.Rules, access.Rule{Principals: []string{"ann"}, Actions: []access.Action{access.UseService}, Frameworks: []string{"name:queue"}})
			text, _ := json.Marshal(p)
			c.feed(string(text), "acl set -")
		}

		setUser("shop")
		for _, launcher := range []string{frameworknames.Batch, "queue"} {
			spec := job.PeriodicSpec{Every: job.Duration(time.Second), Job: &job.Spec{Name: "shop-tick", Command: launcher}}
			require.NoError(c.t, ann.Do(c.t.Context(), http.MethodPut, "/service/"+launcher+"/v1/periodic/shop-"+launcher, spec, nil))
			c.awaitStart(launcher)
		}

		setUser("another")
		c.await("both refusals", func() bool { return strings.Count(c.run("status --json"), `"schedule-refused"`) == 2 })
		c.takeStarted()
		time.Sleep(10 * time.Second)
		require.Empty(c.t, c.takeStarted())

		setUser("shop")
		c.awaitStart(frameworknames.Batch)
		c.awaitStart("queue")
	})
}
