// Command burst makes 500 calls of 200 kB that are due together, on the master that its argument
// names. TestBurst_LauncherOfRelease4 builds it with that release.
package main

import (
	"context"
	"log"
	"os"
	"strconv"
	"strings"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer/resource"
)

// The slaves have the function's body.
var length = task.Func("length", func(context.Context, string) (int, error) { panic("not a slave") })

func main() {
	const calls, size = 500, 200_000
	ctx := context.Background()
	l, err := launcher.New(launcher.Config{Store: store.InCluster()})
	check(err)
	go func() { log.Fatal(l.Run(ctx, framework.Config{Name: "burst", Masters: os.Args[1:], StandBy: true})) }()
	f := length.With(task.Options{Warm: true, Resources: resource.Must("cpus:0.001;mem:1")})
	// A small call goes first, so that the master has to notice the change of size.
	gate, err := f.Task("gate", "")
	check(err)
	gate.Held = true
	check(l.Enqueue(ctx, gate))
	for i := range calls {
		check(f.After("gate").Submit(ctx, l, strconv.Itoa(i), strings.Repeat("x", size)))
	}
	check(l.Release(ctx, "gate"))
	for i := range calls {
		got, err := f.Wait(ctx, l, strconv.Itoa(i))
		check(err)
		if got != size {
			log.Fatalf("call %d returned %d", i, got)
		}
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
