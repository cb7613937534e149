package console_test

import (
	"errors"
	"html"
	"net/http"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/offer/resource"
)

type daemonSpec struct{ Command string }

func TestObjects(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{})
	r := newReader(t, c, 0)
	r.page("objects", http.StatusOK, "No controller is running")
	daemons, err := controller.New(controller.Kind[daemonSpec, string]{Name: "daemon", Reconcile: func(o *controller.Object[daemonSpec, string], p *controller.Pass) error {
		if o.Spec.Command == "" {
			return errors.New("<b>no command")
		}
		o.Status = "seen"
		p.Start("main", "", launcher.Task{Task: offer.Task{Endless: true, Resources: resource.Must("cpus:0.1;mem:32"),
			Command: &offer.Command{Shell: true, Value: o.Spec.Command}}})
		return nil
	}}, controller.Config{})
	require.NoError(t, err)
	require.NoError(t, c.Node(0).Register("daemon", daemons.Serve))
	for name, command := range map[string]string{"alpha-1": "exec sleep 3600", "omega-1": ""} {
		_, err = daemons.Apply(t.Context(), name, daemonSpec{command})
		require.NoError(t, err)
	}
	follow := func(page, target string) string {
		return html.UnescapeString(regexp.MustCompile(`href="(` + target + `\?[^"]*)"`).FindStringSubmatch(page)[1])
	}
	list := r.page(follow(r.page("frameworks", http.StatusOK, "its objects"), "objects"), http.StatusOK, "2 objects", "1 of 1", "Failing", "object-failing")
	r.page(follow(list, "object"), http.StatusOK, "<h1>daemon/omega-1", "object-failing") // it is listed first
	one := r.page("object?name=alpha-1", http.StatusOK, "daemon/alpha-1", "exec sleep 3600", "seen", "Ready")
	require.NotContains(t, one, "object-failing")
	r.page(follow(one, "task"), http.StatusOK, "alpha-1.main")
	r.page(follow(r.page("", http.StatusOK, "daemon/omega-1"), "object"), http.StatusOK, "Last error", "&lt;b&gt;no command")
	require.NotContains(t, r.page("objects?q=failing", http.StatusOK, "omega-1"), "alpha-1")
	r.page("object?name=none", http.StatusNotFound, "does not exist")
	r.page("object?name=..", http.StatusBadRequest)

	m, policy := c.Node(0).Master(), access.Initial()
	policy.Rules = append(policy.Rules, access.Rule{Principals: []string{"group:local"}, Grant: "admin"},
		access.Rule{Principals: []string{"ann"}, Grant: "tenant", Objects: []string{"daemon/alpha-*"}})
	require.NoError(t, m.SetPolicy(t.Context(), policy))
	token, err := m.CreateToken(t.Context(), pki.TokenSpec{Principal: "ann"})
	require.NoError(t, err)
	ann := r.with("Authorization", "Bearer "+token.Token)
	require.NotContains(t, ann.page("objects", http.StatusOK, "alpha-1"), "omega", "neither the object nor its problem")
	ann.page("object?name=alpha-1", http.StatusOK, "exec sleep 3600")
	ann.page("object?name=omega-1", http.StatusForbidden)
}
