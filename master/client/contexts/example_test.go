package contexts_test

import (
	"context"
	"fmt"
	"log"

	"github.com/meros-project/meros/master/client/contexts"
)

// List the slaves of the cluster that the meros command uses.
func ExampleConnect() {
	cluster, err := contexts.Connect("")
	if err != nil {
		log.Fatal(err)
	}
	defer cluster.Close()

	slaves, err := cluster.Slaves(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	for _, s := range slaves {
		fmt.Println(s.Hostname, s.State)
	}
}
