// Command tutorial is the program that docs/tutorial.md builds: a node of a secured cluster, with a
// framework that runs a command once on every machine.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/slave"
)

func main() {
	slave.Supervise(nil)
	dir := flag.String("dir", "/var/lib/prepare", "directory of this node")
	listen := flag.String("listen", "127.0.0.1:5050", "address at which the other nodes reach this one")
	first := flag.Bool("init", false, "create the cluster's certificate authority, print join tokens and exit")
	flag.Parse()
	if *first {
		tokens, err := initCluster(*dir, *listen)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("nodes:    %s\noperator: %s\n", tokens.Master, tokens.Admin)
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := runNode(ctx, *dir, *listen, os.Getenv("JOIN_TOKEN")); err != nil {
		log.Fatal(err)
	}
}

func initCluster(dir, address string) (pki.InitTokens, error) {
	return pki.Init(pki.InitConfig{Dir: filepath.Join(dir, "pki"), Address: address,
		Groups: []string{access.GroupMaster, access.GroupSlave, access.GroupFramework}})
}

func runNode(ctx context.Context, dir, address, token string) error {
	creds, err := pki.Open(ctx, pki.Config{Dir: filepath.Join(dir, "pki"), Address: address, Token: token})
	if err != nil {
		return err
	}
	node, err := meros.New(meros.Config{Dir: dir, Listen: address, Credentials: creds, Logger: slog.Default()})
	if err != nil {
		return err
	}
	objects, err := controller.New(kind, controller.Config{})
	if err != nil {
		return err
	}
	if err := node.Register(kind.Name, objects.Serve); err != nil {
		return err
	}
	go func() { // generation 0: create it, unless another node has
		_, err := objects.ApplyIf(ctx, "base", 0, Spec{Command: "echo prepared"})
		if err != nil && !errors.Is(err, controller.ErrConflict) {
			slog.Error("failed to create the first object", "err", err)
		}
	}()
	return node.Run(ctx)
}
