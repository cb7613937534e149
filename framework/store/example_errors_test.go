package store_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/store"
)

// What to do when a write fails.
func ExampleDelete() {
	switch err := store.Delete(context.Background(), store.Memory(), "lock", store.Any); {
	case errors.Is(err, store.ErrBusy):
		fmt.Println("not applied; try again when other commits have completed")
	case errors.Is(err, store.ErrFenced), errors.Is(err, store.ErrClosed):
		fmt.Println("perhaps applied; stop, and let the next leader read the key")
	default:
		fmt.Println("deleted:", err == nil)
	}
	// Output: deleted: true
}

// The file remembers the framework's ID, so a program that restarts finds its tasks again.
func ExampleRun() {
	file, err := store.Open("state.db")
	if err != nil {
		log.Fatal(err)
	}
	defer file.Close()
	cfg := framework.Config{Name: "mine", Masters: []string{"127.0.0.1:5050"}}
	scheduler := framework.Funcs{OnSubscribed: func(context.Context, *framework.Session) error {
		// The ID is recorded with the first commit after the subscription.
		file.Commit([]store.Change{{Key: "started"}}, func(_ uint64, err error) { log.Print("stored: ", err == nil) })
		return nil
	}}
	log.Print(store.Run(context.Background(), file, cfg, scheduler, nil))
}

// Check a copy of a store's file before you rely on it.
func ExampleVerify() {
	keys, err := store.Verify("backup/state.db")
	fmt.Println(keys, err)
}

// The sizes that a store allows, in bytes.
func Example_limits() {
	fmt.Println("a key:", store.MaxKey)
	fmt.Println("a commit's keys and values:", store.MaxCommit)
	fmt.Println("a store, unless its cluster has another limit:", store.MaxStore)
	// Output:
	// a key: 512
	// a commit's keys and values: 4194304
	// a store, unless its cluster has another limit: 268435456
}
