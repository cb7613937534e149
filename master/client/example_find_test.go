package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/meros-project/meros/master/client"
)

// A prefix that fits several slaves lets the user choose.
func ExampleAmbiguousError() {
	var cluster *client.Client // from New
	_, err := cluster.FindSlave(context.Background(), "3f")
	if several, ok := errors.AsType[*client.AmbiguousError](err); ok {
		fmt.Printf("which %s? %q\n", several.Kind, several.Candidates)
	}
}

// A session that is lost has no exit status, so repeat only a command that may run twice.
func ExampleSession_Wait() {
	var session *client.Session // from Client.Exec
	exit, err := session.Wait(os.Stdout, os.Stderr)
	if errors.Is(err, client.ErrSessionLost) {
		log.Fatal("the command's outcome is unknown")
	}
	fmt.Println(exit.Success(), err)
}
