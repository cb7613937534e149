// Command mutate plants small bugs (mutants), one at a time, and reports those that the plain tests
// of their own package miss. It never edits the tree, and needs Linux with bwrap and prlimit.
//
//	go run ./internal/tests/mutate -since main
//	go run ./internal/tests/mutate -n 20 -seed 7 ./slave/internal/journal
//
// A survivor is either missed by the tests that run its line, or uncovered. It exits with 0 even
// then, because some mutants change no behaviour.
//
// A mutant negates a condition, shifts a boundary, swaps && and ||, drops a statement or returns
// nil for an error. White-box tests run too. Write a test of behaviour for each survivor that
// matters, and pass its name to -only to see it caught.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"regexp"
	"slices"
)

type options struct {
	count    int
	seed     uint64
	since    string
	only     string
	packages []string
}

func main() {
	var o options
	flag.IntVar(&o.count, "n", 30, "the most mutants to try")
	flag.Uint64Var(&o.seed, "seed", 1, "the seed of the draw")
	flag.StringVar(&o.since, "since", "", "mutate only lines changed since this git `revision`")
	flag.StringVar(&o.only, "only", "", "try only mutants whose printed name matches this `regexp`")
	flag.Parse()
	o.packages = flag.Args()
	if len(o.packages) == 0 {
		o.packages = []string{"./..."}
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, o, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "mutate:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options, out io.Writer) error {
	mutants, err := draw(ctx, o)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "mutate-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	r := runner{dir: dir, baselines: map[*goPackage]baseline{}}
	tried, caught := 0, 0
	for _, m := range mutants {
		if tried == o.count {
			break
		}
		v, err := r.try(ctx, m)
		if err := errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		if v == invalid {
			continue
		}

		tried++
		if v != missed && v != uncovered {
			caught++
		}
		fmt.Fprintf(out, "%-9s %s  %s\n", v, m.name(), m.excerpt())
	}
	fmt.Fprintf(out, "caught %d of %d, drawn from %d\n", caught, tried, len(mutants))
	return nil
}

// draw returns all the mutants that the options select, in the order that the seed gives.
func draw(ctx context.Context, o options) ([]mutant, error) {
	only, err := regexp.Compile(o.only)
	if err != nil {
		return nil, fmt.Errorf("-only: %w", err)
	}
	mutants, err := findMutants(ctx, o.packages)
	if err != nil {
		return nil, err
	}

	mutants = slices.DeleteFunc(mutants, func(m mutant) bool { return !only.MatchString(m.name()) })
	if o.since != "" {
		changed, err := changesSince(ctx, o.since)
		if err != nil {
			return nil, err
		}
		mutants = slices.DeleteFunc(mutants, func(m mutant) bool { return !changed.touch(m) })
	}

	rand.New(rand.NewPCG(o.seed, 0)).Shuffle(len(mutants), func(i, j int) {
		mutants[i], mutants[j] = mutants[j], mutants[i]
	})
	return mutants, nil
}
