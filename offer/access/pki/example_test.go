package pki_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

// The first node is started without a token and creates the cluster. The others get one that it printed.
func Example() {
	const dir = "/var/lib/example"
	ctx, address, token := context.Background(), os.Getenv("ADDRESS"), os.Getenv("JOIN_TOKEN")
	if token == "" {
		tokens, err := pki.Init(pki.InitConfig{Dir: dir + "/pki", Address: address,
			Groups: []string{access.GroupMaster, access.GroupSlave, access.GroupFramework}})
		switch {
		case err == nil:
			fmt.Println("further nodes:", tokens.Master)
			fmt.Println("meros login", tokens.Admin)
		case !errors.Is(err, pki.ErrInitialized):
			log.Fatal(err)
		}
	}
	credentials, err := pki.Open(ctx, pki.Config{Dir: dir + "/pki", Address: address, Token: token})
	if err != nil {
		log.Fatal(err)
	}
	node, err := meros.New(meros.Config{Dir: dir, Listen: address, Credentials: credentials})
	if err == nil {
		err = node.Run(ctx)
	}
	log.Fatal(err)
}
