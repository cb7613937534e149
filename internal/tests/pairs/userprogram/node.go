package userprogram

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"flag"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access/pki"
)

// runNode runs a durable launcher and the controllers. The test reaches their Go API through a
// Unix socket.
func runNode(args []string) (err error) {
	ctx := context.Background()
	cfg := meros.Config{NoMaster: true, NoSlave: true, Logger: slog.Default()}
	flags := flag.NewFlagSet("node", flag.ExitOnError)
	flags.StringVar(&cfg.Listen, "http", "", "")
	flags.BoolVar(&cfg.Insecure, "insecure", false, "")
	socket := flags.String("socket", "", "")
	masters := flags.String("master", "", "")
	tlsDir := flags.String("tls-dir", "", "")
	token := flags.String("join-token", "", "")
	_ = flags.Parse(args) // it exits on an error
	cfg.Masters = strings.Split(*masters, ",")
	cfg.Dir = filepath.Join(filepath.Dir(*socket), "node-work")
	if *token != "" {
		cfg.Credentials, err = pki.Open(ctx, pki.Config{Dir: *tlsDir, Address: cfg.Listen, Token: *token})
		if err != nil {
			return err
		}
	}

	node := must(meros.New(cfg))
	jobs := must(launcher.New(launcher.Config{Store: store.InCluster(), Core: core.Config{JoinRoles: true}, Logger: cfg.Logger}))
	objects := must(controller.New(Once, controller.Config{}))
	daemons := must(controller.New(daemon, controller.Config{}))
	err = errors.Join(node.Register("jobs", jobs.Serve), node.Register(Once.Name, objects.Serve), node.Register(daemon.Name, daemons.Serve))
	if err != nil {
		return err
	}
	go func() {
		must(daemons.Apply(ctx, "echo", daemonSpec{Command: "exec " + must(os.Executable()) + " echo"}))
		must(objects.List(ctx))
		log.Fatal(http.Serve(must(net.Listen("unix", *socket)), routes(jobs, objects)))
	}()
	return node.Run(ctx)
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// warmUp starts the worker of a warm call with an ordinary call, so that it is warm indeed.
func warmUp(ctx context.Context, jobs *launcher.Launcher, t launcher.Task) error {
	if t.Task.Executor == nil {
		return nil
	}
	first := must(double.With(task.Options{Warm: true, Secrets: t.Task.Secrets}).Task("first-"+rand.Text(), 1))
	first.Role = t.Role
	first.Task.MaxCompletion = 7 * time.Minute // another kind of call, so that t gets a task and not a slot
	first.Task.Executor = t.Task.Executor
	_, err := jobs.Do(ctx, first)
	return err
}

// runGroupArray runs an array of two groups, each with two copies of a task.
func runGroupArray(ctx context.Context, jobs *launcher.Launcher, id string, t launcher.Task) error {
	group := launcher.Group{ID: id, Array: &launcher.Array{First: 1, Last: 2}}
	for _, rank := range []string{"-0", "-1"} {
		t.Task.ID = offer.TaskID(id + rank)
		group.Tasks = append(group.Tasks, t)
	}
	ended := make(chan error, 1)
	jobs.Send(launcher.Request{Groups: []launcher.Group{group}, Wait: id}, func(result launcher.Result, err error) {
		if err == nil {
			err = result.Err()
		}
		ended <- err
	})
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func routes(jobs *launcher.Launcher, objects *controller.Controller[Spec, Status]) http.Handler {
	mux := http.NewServeMux()
	handle := func(pattern string, serve func(*http.Request) (string, error)) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			answer, err := serve(r)
			if err != nil {
				http.Error(w, err.Error()+"\n"+answer, http.StatusConflict)
				return
			}
			_, _ = io.WriteString(w, answer)
		})
	}
	handle("/input", func(r *http.Request) (string, error) {
		file, err := writeInput(jobs.WithFiles(r.Context()))
		return string(file.Ref), err
	})
	handle("/call", func(r *http.Request) (string, error) {
		var t launcher.Task
		if err := json.NewDecoder(r.Body).Decode(&t); err != nil {
			return "", err
		}
		// The worker of a call that is refused anyway may be unable to start on this cluster.
		if r.URL.Query().Get("refused") != "true" {
			if err := warmUp(r.Context(), jobs, t); err != nil {
				return "", err
			}
		}
		if err := jobs.Enqueue(r.Context(), t); err != nil {
			return "", err
		}
		_, err := Script.Wait(r.Context(), jobs, string(t.Task.ID))
		return "", err
	})
	handle("/groups/{id}", func(r *http.Request) (string, error) {
		var t launcher.Task
		if err := json.NewDecoder(r.Body).Decode(&t); err != nil {
			return "", err
		}
		return "", runGroupArray(r.Context(), jobs, r.PathValue("id"), t)
	})
	handle("/cancel/{id}", func(r *http.Request) (string, error) {
		return "", jobs.Cancel(r.Context(), r.PathValue("id"))
	})
	handle("/await/{name}", func(r *http.Request) (string, error) {
		for o, err := range objects.Watch(r.Context(), r.PathValue("name")) {
			if o.Status.Failure != "" {
				err = errors.New(o.Status.Failure)
			}
			if err != nil || o.Status.Ended {
				return string(o.Status.Data), err
			}
		}
		return "", errors.New("the watch has ended")
	})
	return mux
}
