package store_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"slices"

	"github.com/meros-project/meros/framework/store"
)

// Two writers have read the same entry, and each writes only if it has not changed since.
func ExampleAt() {
	ctx, s := context.Background(), store.Memory()
	if _, err := store.Put(ctx, s, "owner", []byte("nobody"), store.Any); err != nil {
		log.Fatal(err)
	}
	read, err := store.Get(ctx, s, "owner")
	if err != nil {
		log.Fatal(err)
	}

	for _, writer := range []string{"ann", "bob"} {
		_, err := store.Put(ctx, s, "owner", []byte(writer), store.At(read.Revision))
		if conflict, ok := errors.AsType[*store.Conflict](err); ok {
			fmt.Println(writer, "must read again:", conflict.Key, "has revision", conflict.Revision)
			continue
		}
		fmt.Println(writer, "has written:", err)
	}
	// Output:
	// ann has written: <nil>
	// bob must read again: owner has revision 2
}

// A commit is atomic, and therefore limited in size. A larger import takes several commits.
func ExampleCommit() {
	ctx, s := context.Background(), store.Memory()
	var changes []store.Change
	for i := range store.MaxChanges + 1 {
		changes = append(changes, store.Change{Key: fmt.Sprint("users/", i)})
	}

	_, err := store.Commit(ctx, s, changes...)
	fmt.Println("too large at once:", errors.Is(err, store.ErrTooLarge))

	for part := range slices.Chunk(changes, store.MaxChanges) { // with large values, mind MaxCommit too
		if _, err := store.Commit(ctx, s, part...); err != nil {
			log.Fatal(err)
		}
	}
	users, err := store.All(ctx, s, "users/")
	fmt.Println("all are stored:", len(users) == len(changes), err)
	// Output:
	// too large at once: true
	// all are stored: true <nil>
}
