package baddays

import (
	"encoding/json"
	"net/http"
	"os"
	"strings"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/dial"
	"github.com/meros-project/meros/internal/cli"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
)

// address is Marathon's, on a network in memory.
const address = "127.0.0.1:1"

// serveCommands leads the command's connections to the present Marathon.
func (r *run) serveCommands() {
	network := memtransport.New()
	dial.Substitute = network.From("127.0.0.1").Dial
	r.t.Setenv("MEROS_CONFIG", os.DevNull)
	listener, err := network.Listen(r.t.Context(), address)
	require.NoError(r.t, err)

	r.turns = make(chan struct{})
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		<-r.turns
		r.marathon.Handler().ServeHTTP(w, request)
	})}
	go func() { _ = server.Serve(listener) }()
	r.t.Cleanup(func() { _ = server.Close() })
}

// meros runs a command, which must succeed. Requests begin only while the simulator is at rest, and
// the simulator moves only while the command is blocked, so the Go scheduler cannot change a run.
func (r *run) meros(input string, args ...string) {
	r.logf("meros %s", strings.Join(args, " "))
	args = append(args, "--detach", "--master", address, "--marathon", address)
	var output strings.Builder
	root := cli.RootFor(args)
	root.SetArgs(args)
	root.SetIn(strings.NewReader(input))
	root.SetOut(&output)
	root.SetErr(&output)

	result := make(chan error, 1)
	go func() { result <- root.ExecuteContext(r.t.Context()) }()
	for range 1000 {
		synctest.Wait()
		select {
		case r.turns <- struct{}{}:
		case err := <-result:
			if err != nil {
				r.fail("command", "%v\n%s", err, &output)
			}
			return
		default:
			r.advance(50 * time.Millisecond)
		}
	}
	r.t.Fatalf("the command does not end\n%s", r.report())
}

func (r *run) applyFile() {
	apps, pods := []object{}, []object{}
	for _, a := range r.apps {
		if a.pod {
			pods = append(pods, a.definition())
		} else {
			apps = append(apps, a.definition())
		}
	}

	file, err := json.Marshal(object{"id": "/shop", "apps": apps, "pods": pods})
	require.NoError(r.t, err)
	r.meros(string(file), "apply", "--force", "-")
}
