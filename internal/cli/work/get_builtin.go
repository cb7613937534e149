package work

import (
	"context"
	"errors"
	"math"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
)

const allKinds = "all"

// builtInKinds has the words that meros get takes beside the kinds of controllers.
var builtInKinds = map[string]string{
	"app": kindApp, "apps": kindApp, "pod": kindApp, "pods": kindApp,
	"job": kindJob, "jobs": kindJob, "batch": kindBatch, "all": allKinds, "list": allKinds,
}

// builtInKind returns the kind that the arguments of meros get name, or "" for that of a controller.
func (s *restSession) builtInKind(ctx context.Context, args []string) string {
	if len(args) == 0 {
		return allKinds
	}
	word := strings.ToLower(args[0])
	if builtInKinds[word] == "" {
		return ""
	}
	if kinds, _ := s.kinds(ctx); slices.Contains(kinds, word) { // also while its controller is away
		return ""
	}
	// A tenant sees no controller's framework, and a launcher may be called jobs, so the API decides.
	if _, err := s.objectsOf(ctx, word); err == nil {
		return ""
	}
	return builtInKinds[word]
}

func getBuiltIn(cmd *cobra.Command, s *restSession, kind string, args []string) error {
	ctx, named := cmd.Context(), len(args) == 2
	switch {
	case kind == allKinds && named:
		return cmdutil.Usagef("get: NAME %.80q: needs its KIND; meros status finds a name of any kind", args[1])
	case kind == allKinds:
		return printAllWork(cmd, s)
	case named:
		return (&resolver{restSession: s, cmd: cmd}).show(kind + ":" + args[1])
	case kind == kindJob:
		return printJobs(cmd, s, nil)
	case kind == kindApp:
		api, err := s.find(ctx, marathonName)
		if err != nil {
			return err
		}
		return printApps(cmd, api, nil)
	}
	jobs, err := findLauncher(ctx, s, "")
	if err != nil {
		return err
	}
	found, err := newestBatchJobs(ctx, jobs, listLimit(cmd, defaultBatchLimit, 0), cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	(&resolver{restSession: s, cmd: cmd}).noteReturnedSlaves(found)
	return printBatchJobs(cmd, found)
}

// printAllWork lists what it can, and fails if that is not all.
func printAllWork(cmd *cobra.Command, s *restSession) error {
	items, failures := s.definedWork(cmd, listLimit(cmd, defaultBatchLimit, math.MaxInt32))
	failures = slices.DeleteFunc(failures, func(err error) bool {
		refusal, refused := errors.AsType[*client.Error](err)
		return refused && refusal.Status == http.StatusForbidden
	})
	if len(items) == 0 && len(failures) > 0 {
		return failures[0]
	}
	err := cmdutil.PrintList(cmd, items, "KIND\tNAME\tSTATE", func(i Item) []string { return []string{i.Kind, i.Name, i.State} })
	return errors.Join(append(failures, err)...)
}
