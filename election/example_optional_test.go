package election_test

import (
	"fmt"
	"log"
	"os"

	"github.com/meros-project/meros/election"
)

// An elector offers more by having more methods. A wrapper that embeds only Elector hides them.
func ExampleElector_optional() {
	e := election.Standalone()
	_, ok := e.(election.Snapshotter)
	fmt.Println("takes a snapshot on demand:", ok)
	_, ok = e.(election.Transferer)
	fmt.Println("hands over to a named master:", ok)
	_, ok = e.(election.NonVoters)
	fmt.Println("admits masters with a join token:", ok)

	wrapped := struct{ election.Elector }{e}
	_, ok = election.Elector(wrapped).(election.Snapshotter)
	fmt.Println("takes a snapshot when wrapped:", ok)
	// Output:
	// takes a snapshot on demand: true
	// hands over to a named master: false
	// admits masters with a join token: false
	// takes a snapshot when wrapped: false
}

// An elector of your own locks its data directory, and records whose it is.
func ExampleOpenFolder() {
	dir, err := os.MkdirTemp("", "meros-example-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	folder, err := election.OpenFolder(dir, election.Identity{Elector: "etcd", Cluster: "prod"})
	if err != nil {
		log.Fatal(err)
	}
	defer folder.Close()

	owner, err := election.ReadIdentity(dir)
	fmt.Println(owner.Elector, owner.Cluster, err)
	// Output: etcd prod <nil>
}

// Check the data directory of a single master that is stopped.
func ExampleVerifyStandalone() {
	last, err := election.VerifyStandalone("/var/lib/meros/master")
	if err != nil {
		log.Fatal(err) // wraps ErrDamaged if a file's content is wrong
	}
	fmt.Println("intact up to entry", last)
}
