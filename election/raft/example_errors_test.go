package raft_test

import (
	"context"
	"errors"
	"log"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/master"
)

// Some errors that stop a master need an operator.
func Example_errors() {
	elector, err := raft.New(raft.Config{Dir: "/var/lib/meros/master-1"})
	if err != nil {
		log.Fatal(err)
	}
	m, err := master.New(master.Config{Election: elector, Listen: "127.0.0.1:5051"})
	if err != nil {
		log.Fatal(err)
	}
	switch err := m.Run(context.Background()); {
	case errors.Is(err, raft.ErrExpelled):
		log.Print("empty this master's directory, and let it join again")
	case errors.Is(err, raft.ErrRolledBack):
		log.Print("remove this master, and add it again with an empty directory")
	case errors.Is(err, raft.ErrMetOthers):
		log.Print("empty the new cluster's directories, and start exactly the expected masters")
	case errors.Is(err, election.ErrDiskStalled):
		log.Print("check the disk: a write has not returned")
	default:
		log.Print(err)
	}
}
