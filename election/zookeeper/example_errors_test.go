package zookeeper_test

import (
	"context"
	"errors"
	"log"

	"github.com/meros-project/meros/election/zookeeper"
	"github.com/meros-project/meros/master"
)

// Some errors that stop a master need an operator.
func Example_errors() {
	elector, err := zookeeper.New(zookeeper.Config{Address: "zk://zk1.example.com/prod", Dir: "/var/lib/meros/master"})
	if err != nil {
		log.Fatal(err)
	}
	m, err := master.New(master.Config{Election: elector, Listen: "127.0.0.1:5050"})
	if err != nil {
		log.Fatal(err)
	}
	switch err := m.Run(context.Background()); {
	case errors.Is(err, zookeeper.ErrForeign):
		log.Print("check the path in Address: ", err)
	case errors.Is(err, zookeeper.ErrNotAllowed):
		log.Print("check the credentials against the path's ACLs")
	case errors.Is(err, zookeeper.ErrSASL):
		log.Print("let the ensemble accept digest or TLS authentication")
	case errors.Is(err, zookeeper.ErrDuplicateID):
		log.Print("give each master its own NodeID and directory")
	case errors.Is(err, zookeeper.ErrDamaged):
		log.Print("find out what has changed the data in ZooKeeper: ", err)
	default:
		log.Print(err)
	}
}
