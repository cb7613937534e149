package election_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/meros-project/meros/election"
)

// A data directory serves one elector at a time, and only the cluster that created it.
func ExampleForCluster() {
	dir, err := os.MkdirTemp("", "meros-example-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	env := func() election.Env {
		return election.Env{StateMachine: &counter{}, Opening: func() []byte { return []byte("open") }, Advertise: "127.0.0.1:5050"}
	}
	open := func(cluster string) election.Elector {
		return election.Standalone(election.InDir(dir), election.ForCluster(cluster))
	}

	ctx, stop := context.WithCancel(context.Background())
	production, ended := open("production"), make(chan error)
	go func() { ended <- production.Run(ctx, env()) }()
	<-production.Terms()
	err = open("production").Run(ctx, env())
	fmt.Println("in use:", errors.Is(err, election.ErrFolderInUse))

	stop()
	<-ended
	err = open("staging").Run(context.Background(), env())
	fmt.Println("of another cluster:", errors.Is(err, election.ErrFolderForeign))
	// Output:
	// in use: true
	// of another cluster: true
}
