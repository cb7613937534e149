package main

import (
	"context"
	"flag"
	"strings"

	"github.com/meros-project/meros/internal/testutil/partial"
	"github.com/meros-project/meros/internal/testutil/stall"
)

func partialBenchmarks() []benchmark {
	all, _ := partial.Rows()
	var goals []goal
	for _, row := range all {
		goals = append(goals, goal{row.Key, true, row.Goal})
	}
	return []benchmark{{
		name:  "e2e/partial",
		what:  "what short cuts, pauses, and full or hung disks cost, and how soon each is listed as a problem; needs root",
		goals: append(goals, goal{stall.ProblemListed, true, 15}),
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			names := fs.String("rows", "", "the faults to inject, with commas, or else all; the goals of the others count as not met")
			together := fs.Bool("side-by-side", false, "run the rows at once, which is quicker and less exact")
			return func(ctx context.Context, r *report) error {
				rows, err := partial.Rows(strings.FieldsFunc(*names, func(r rune) bool { return r == ',' })...)
				if err != nil {
					return &badFlag{"-rows: " + err.Error()}
				}
				figures, err := partial.Run(ctx, rows, *together, r.say)
				for _, f := range figures {
					r.set(f.Key, f.Value)
				}
				return err
			}
		},
	}}
}
