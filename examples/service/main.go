// Command service runs a small web server as a Marathon app on a cluster in this process: it is scaled to three instances and upgraded by a rolling
// restart, while a client counts the requests that fail. There are none.
//
//	go run ./examples/service [-keep]
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"time"

	"github.com/meros-project/meros/slave"
)

func main() {
	slave.Supervise(nil) // does not return in the processes that watch over the tasks
	if asServer() {
		return
	}
	keep := flag.Bool("keep", false, "leave everything running until it is interrupted")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, os.Stdout, *keep); err != nil {
		fmt.Fprintln(os.Stderr, "service:", err)
		os.Exit(1)
	}
}

// web is the app: this very program, with another first argument. It gets a second to finish what it serves, and some more, before it is killed.
const web = `{
  "id": "/web",
  "args": [%q, "serve", "one"],
  "cpus": 0.1, "mem": 64,
  "healthChecks": [{"protocol": "HTTP", "path": "/health", "intervalSeconds": 1, "timeoutSeconds": 1}],
  "upgradeStrategy": {"minimumHealthCapacity": 1, "maximumOverCapacity": 0.7},
  "taskKillGracePeriodSeconds": 10
}`

// run is the story.
func run(ctx context.Context, out io.Writer, keep bool) error {
	limited, cancel := context.WithTimeoutCause(ctx, 2*time.Minute, errors.New("no end after two minutes"))
	defer cancel()
	c, err := start(ctx)
	if err != nil {
		return err
	}
	defer c.stop()
	fmt.Fprintf(out, "the master is at  http://%s/tasks\nMarathon is at    http://%s/v2/apps\n", c.master, c.marathon)

	if err := c.change(limited, http.MethodPost, "/v2/apps", fmt.Sprintf(web, c.program)); err != nil {
		return err
	}
	fmt.Fprintln(out, "one instance of /web is up")
	b := newBalancer(c.marathon)
	counting, done := context.WithCancel(limited)
	defer done()
	counted := make(chan struct{})
	go func() { defer close(counted); b.run(counting) }()

	if err := c.change(limited, http.MethodPut, "/v2/apps/web", `{"instances": 3}`); err != nil {
		return err
	}
	fmt.Fprintln(out, "three instances are up")
	if err := b.await(limited, "one", 3); err != nil {
		return err
	}
	if err := c.change(limited, http.MethodPut, "/v2/apps/web", fmt.Sprintf(`{"args": [%q, "serve", "two"]}`, c.program)); err != nil {
		return err
	}
	fmt.Fprintln(out, "all of them are of the second version")
	if err := b.await(limited, "two", 3); err != nil {
		return err
	}
	done()
	<-counted
	fmt.Fprintln(out, b)
	if b.failed > 0 {
		return fmt.Errorf("the last of the requests that failed: %w", b.last)
	}
	if keep {
		fmt.Fprintln(out, "everything runs until you press Ctrl-C")
		<-ctx.Done()
	}
	return nil
}
