// Command account serves customers' accounts over HTTP. Each account is a workflow that never ends,
// shows its balance, and answers requests.
//
//	go run ./examples/account [-listen ADDRESS]
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/slave"
)

var functions = task.Funcs(account, transfer)

func main() {
	slave.Supervise(functions) // does not return in the processes that run tasks
	address := flag.String("listen", "localhost:8080", "the address of the HTTP server")
	flag.Parse()

	listener, err := net.Listen("tcp", *address)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("serving http://%s/accounts/\n", listener.Addr())

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, listener); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, listener net.Listener) error {
	jobs, err := launcher.New(launcher.Config{Store: store.InCluster()})
	if err != nil {
		return err
	}
	node, err := meros.New(meros.Config{}) // one node, whose state ends with the program
	if err != nil {
		return err
	}
	if err := node.Register("accounts", jobs.Serve); err != nil {
		return err
	}

	bank := httptest.NewServer(newBank())
	defer bank.Close()

	server := &http.Server{Handler: newHandler(jobs, bank.URL), ReadTimeout: 2 * requestTimeout}
	defer server.Close()
	go server.Serve(listener)
	return node.Run(ctx)
}
