package master_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/meros-project/meros/master"
)

// The leader makes a token with which one more master can join.
func ExampleMaster_NewToken() {
	var leader *master.Master // from New, and running
	var asked time.Duration   // by the operator
	life := min(max(asked, master.MinTokenLife), master.MaxTokenLife)
	_, expires, err := leader.NewToken(context.Background(), life)
	if errors.Is(err, master.ErrFixedMembership) {
		log.Fatal("this elector admits no masters by token; Raft does")
	}
	fmt.Println(expires, err)
}
