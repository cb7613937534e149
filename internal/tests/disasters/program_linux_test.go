//go:build integration

package disasters

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/examples/elector"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/cli"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/backup"
	"github.com/meros-project/meros/master/batch"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/slave"
)

// TestMain lets this binary be the user's own program: a slave with functions, or a master with a custom elector.
func TestMain(m *testing.M) {
	slave.Supervise(task.Funcs(charge, order))
	switch args := os.Args[1:]; {
	case hasPrefix(args, "slave"):
		log.Fatal(cli.RootFor(args).ExecuteContext(context.Background()))
	case hasPrefix(args, customMaster):
		log.Fatal(runCustomMaster(context.Background(), args[1:]))
	}
	m.Run()
}

// charge writes its attempt to a ledger, and returns it as a receipt.
var charge = task.Func("charge", func(ctx context.Context, ledger string) (string, error) {
	receipt := fmt.Sprint(task.Attempt(ctx))
	return receipt, appendLine(ledger, "charged "+receipt)
})

var order = task.Func("order", func(ctx context.Context, ledger string) (string, error) {
	receipt, err := charge.Start(ctx, "charge", ledger).Wait()
	if err != nil {
		return "", err
	}
	if err := appendLine(ledger, "paid "+receipt); err != nil {
		return "", err
	}
	if _, err := task.WaitSignal[bool](ctx, "approval", "approval", 0); err != nil {
		return "", err
	}
	return receipt, appendLine(ledger, "shipped "+receipt)
})

func appendLine(path, line string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(f, line)
	return errors.Join(err, f.Close())
}

func runCustomMaster(ctx context.Context, args []string) error {
	dir, address, files := args[0], args[1], args[2]
	place, id, keyFile := args[3], args[4], args[5]
	key, err := backup.ReadKey(keyFile)
	if err != nil {
		return err
	}
	cfg := meros.Config{NoSlave: true, Listen: address, Logger: slog.Default()}
	cfg.Master = master.Config{Election: elector.New(elector.NewStore(), address), Files: filestore.Dir(files), Batch: batch.New()}
	restored, err := meros.Copy(ctx, cfg, master.RestoreOptions{From: filestore.Dir(place), Backup: id, Key: key,
		Secrets: true, CredentialsDir: filepath.Join(dir, "pki")})
	if err != nil {
		return err
	}
	if cfg.Credentials, err = pki.Open(ctx, pki.Config{Dir: restored.Credentials, Address: address}); err != nil {
		return err
	}
	node, err := meros.New(cfg)
	if err != nil {
		return err
	}
	return node.Run(ctx)
}
