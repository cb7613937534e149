// Shop is the three tiers that shop.yaml deploys, and a client. It knows nothing about Meros: each
// tier dials the next by name, as it would anywhere else.
//
//	shop db LISTEN
//	shop web LISTEN DATABASE
//	shop proxy LISTEN URL
//	shop load URL [DURATION]
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	err := run(ctx, os.Args[1:])
	stop()
	if err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, args []string) error {
	switch {
	case len(args) == 2 && args[0] == "db":
		return database(ctx, args[1])
	case len(args) == 3 && args[0] == "web":
		return serve(ctx, args[1], web(args[2]))
	case len(args) == 3 && args[0] == "proxy":
		target, err := url.Parse(args[2])
		if err != nil {
			return err
		}
		return serve(ctx, args[1], httputil.NewSingleHostReverseProxy(target))
	case len(args) == 2 && args[0] == "load":
		return load(ctx, args[1])
	case len(args) == 3 && args[0] == "load":
		d, err := time.ParseDuration(args[2])
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, d)
		defer cancel()
		return load(ctx, args[1])
	}
	return errors.New("usage: shop db LISTEN | web LISTEN DATABASE | proxy LISTEN URL | load URL [DURATION]")
}

// database answers each line with the next number.
func database(ctx context.Context, listen string) error {
	ln, err := net.Listen("tcp", listen)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { ln.Close() })
	var visits atomic.Int64
	for {
		conn, err := ln.Accept()
		if ctx.Err() != nil {
			return nil
		} else if err != nil {
			return err
		}
		go func() {
			defer conn.Close()
			for lines := bufio.NewScanner(conn); lines.Scan(); {
				fmt.Fprintln(conn, visits.Add(1))
			}
		}()
	}
}

// web shows its version, and at / the number that the database gives the visit.
func web(database string) http.Handler {
	version := os.Getenv("VERSION")
	mux := http.NewServeMux()
	mux.HandleFunc("/health", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "web", version) })
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		visit, err := nextVisit(database)
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintf(w, "web %s: visit %d\n", version, visit)
	})
	return mux
}

func nextVisit(database string) (visit int, err error) {
	conn, err := net.DialTimeout("tcp", database, 10*time.Second)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(10 * time.Second))
	fmt.Fprintln(conn, "visit")
	_, err = fmt.Fscanln(conn, &visit)
	return visit, err
}

// serve finishes the requests in progress after SIGTERM. By then no new connections arrive.
func serve(ctx context.Context, listen string, handler http.Handler) error {
	server := &http.Server{Addr: listen, Handler: handler, ReadHeaderTimeout: 10 * time.Second}
	failed := make(chan error, 1)
	go func() { failed <- server.ListenAndServe() }()
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
		return server.Shutdown(context.Background())
	}
}

// load sends requests until ctx ends, each on a new connection, and prints the counts every second.
func load(ctx context.Context, target string) error {
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 20 * time.Second}
	var requests, failed atomic.Int64
	var workers sync.WaitGroup
	for range 2 {
		workers.Go(func() {
			for ctx.Err() == nil {
				if err := get(client, target); err != nil && failed.Add(1) <= 10 {
					log.Print(err)
				}
				requests.Add(1)
			}
		})
	}
	for ctx.Err() == nil {
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			workers.Wait()
		}
		fmt.Printf("%d requests, %d failed\n", requests.Load(), failed.Load())
	}
	if failed.Load() > 0 {
		return errors.New("some requests failed")
	}
	return nil
}

func get(client *http.Client, target string) error {
	answer, err := client.Get(target)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err == nil && answer.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", answer.Status, body)
	}
	return err
}
