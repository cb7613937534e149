//go:build unix

package command_test

import (
	"context"
	"os"

	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/master/pool/command"
)

// The main function of a program that a Provider runs, if it is written in Go.
func ExampleServe() {
	var cloud pool.Provider // yours
	verb := os.Args[len(os.Args)-1]
	if err := command.Serve(context.Background(), cloud, verb, os.Stdin, os.Stdout); err != nil {
		os.Exit(1) // Serve has written the error
	}
}
