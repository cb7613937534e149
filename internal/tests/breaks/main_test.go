package main

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestCheck(t *testing.T) {
	const (
		surface  = "flag meros run --cpus\nflag meros run --cpu\nroute master GET /level\n"
		unlisted = "add it to .ci/breaks.txt"
		noStep   = "needs a step"
	)
	release := fstest.MapFS{
		surfaceFile:              {Data: []byte(surface)},
		"README.md":              {Data: []byte("Call `meros.Start`. Step by step.")},
		"docs/run.md":            {Data: []byte("Pass `--cpus`, and call `Launcher.Wipe`.")},
		"docs/architecture.md":   {Data: []byte("`core.Step` decides.")},
		"examples/a/main.go":     {Data: []byte(`import "github.com/meros-project/meros/offer/hold"`)},
		"offer/example_test.go":  {Data: []byte("package offer\nfunc Example() { offer.Parse() }")},
		"offer/ordinary_test.go": {Data: []byte("package offer\nfunc TestX() { offer.Helper() }")},
	}
	const removedPackage = "package github.com/meros-project/meros/offer/hold"

	for name, c := range map[string]struct{ diff, surface, list, steps, want string }{
		"Unchanged":         {},
		"UnlistedName":      {diff: "- ./offer.Helper: removed", want: unlisted},
		"UnlistedRoute":     {surface: "flag meros run --cpus\nflag meros run --cpu\n", want: unlisted},
		"StaleEntry":        {list: "./offer.Helper", want: "is not broken"},
		"OnlyInATest":       {diff: "- ./offer.Helper: removed", list: "# why\n./offer.Helper"},
		"OnlyInDesign":      {diff: "- ./x/core.Step: removed", list: "./x/core.Step"},
		"InAnExampleFunc":   {diff: "- ./offer.Parse: changed from A to B", list: "./offer.Parse", want: noStep},
		"InTheRootPackage":  {diff: "- Start: removed", list: "Start", want: noStep},
		"Method":            {diff: "- ./launcher.(*Launcher).Wipe: removed", list: "./launcher.(*Launcher).Wipe", want: noStep},
		"MethodWithStep":    {diff: "- ./launcher.(*Launcher).Wipe: removed", list: "./launcher.(*Launcher).Wipe", steps: "Drop `Wipe`."},
		"Package":           {diff: "- " + removedPackage + ": removed", list: removedPackage, want: noStep},
		"Flag":              {surface: "flag meros run --cpu\nroute master GET /level\n", list: "flag meros run --cpus", want: noStep},
		"FlagWithStep":      {surface: "flag meros run --cpu\nroute master GET /level\n", list: "flag meros run --cpus", steps: "Drop `--cpus`."},
		"PrefixOfShownFlag": {surface: "flag meros run --cpus\nroute master GET /level\n", list: "flag meros run --cpu"},
	} {
		t.Run(name, func(t *testing.T) {
			if c.surface == "" {
				c.surface = surface
			}
			// A step of an earlier release excuses nothing.
			changelog := "# Changelog\n\n## Unreleased\n" + c.steps + "\n\n## Release 2\n`Start`, `Wipe`, `--cpus`\n"
			tree := fstest.MapFS{
				surfaceFile:    {Data: []byte(c.surface)},
				listFile:       {Data: []byte(c.list)},
				"CHANGELOG.md": {Data: []byte(changelog)},
			}

			err := check(release, tree, c.diff)
			if c.want == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, c.want)
			}
		})
	}
}
