package main

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/master/client"
)

// An edge shows logs and previews to anyone who can reach it.
type edge struct {
	pipelines *Pipelines
	masters   *client.Client
	previews  atomic.Pointer[client.Service]
}

func (e *edge) run(ctx context.Context, address string) error {
	e.previews.Store(&client.Service{})
	go e.followPreviews(ctx)

	mux := http.NewServeMux()
	mux.HandleFunc("GET /logs/{pipeline}/{key}", e.log)
	mux.HandleFunc("GET /previews/{name}/{path...}", e.proxy)
	return serve(ctx, &http.Server{Addr: address, Handler: mux, ReadHeaderTimeout: time.Minute})
}

func (e *edge) followPreviews(ctx context.Context) {
	for ; ctx.Err() == nil; time.Sleep(time.Second) {
		err := e.masters.WatchEndpoints(ctx, previewService, func(s client.Service) error {
			e.previews.Store(&s)
			return nil
		})
		slog.Debug("the watch of the previews has ended", "err", err)
	}
}

// log sends the output of a step until that ends. It does not wait for a step to start, since it may never.
func (e *edge) log(w http.ResponseWriter, r *http.Request) {
	name, key := r.PathValue("pipeline"), r.PathValue("key")
	tasks, err := e.pipelines.Tasks(r.Context(), name)
	if err != nil {
		http.Error(w, err.Error(), controller.HTTPStatus(err))
		return
	}
	if !slices.ContainsFunc(tasks, func(t controller.TaskSummary) bool { return t.Key == key }) {
		http.Error(w, "this step has not started", http.StatusNotFound)
		return
	}

	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	begun := false
	err = e.pipelines.Log(r.Context(), e.masters, name, key, "", client.OutputOptions{Follow: true}, func(data []byte, _ string) error {
		begun = true
		_, _ = w.Write(data) // Flush has the error
		return http.NewResponseController(w).Flush()
	})
	switch {
	case err != nil && begun:
		panic(http.ErrAbortHandler) // the client must not take a part for the whole log
	case err != nil:
		http.Error(w, err.Error(), controller.HTTPStatus(err))
	}
}

// proxy passes a request to any copy of a preview.
func (e *edge) proxy(w http.ResponseWriter, r *http.Request) {
	var hosts []string
	for _, at := range e.previews.Load().Endpoints {
		if len(at.Ports) > 0 && at.Ports[0].Name == r.PathValue("name") {
			hosts = append(hosts, net.JoinHostPort(at.IP, fmt.Sprint(at.Ports[0].Number)))
		}
	}
	if len(hosts) == 0 {
		http.Error(w, "this preview is not running", http.StatusServiceUnavailable)
		return
	}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: hosts[rand.N(len(hosts))]})
	http.StripPrefix("/previews/"+r.PathValue("name"), proxy).ServeHTTP(w, r)
}

// serve runs a server until ctx ends, and then gives its open requests a moment.
func serve(ctx context.Context, server *http.Server) error {
	failed := make(chan error, 1)
	go func() { failed <- server.ListenAndServe() }()
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
	}
	grace, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	_ = server.Shutdown(grace) // Close ends what is left
	return server.Close()
}
