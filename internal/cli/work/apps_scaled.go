package work

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/base/jsondiff"
	"github.com/meros-project/meros/internal/cli/apply"
	"github.com/meros-project/meros/internal/cli/cmdutil"
)

// scaledFrom returns the numbers of instances that the app has had since a whole definition last set
// it, without the present one. It serves a warning, so it stops at a version that cannot be read.
func (h *appHistory) scaledFrom(ctx context.Context) (counts []string) {
	var newer json.RawMessage
	for _, version := range h.Versions {
		older, err := h.Definition(ctx, version)
		if err != nil {
			break
		}
		differences := jsondiff.Definitions(older, newer)
		if d, changed := marathonapi.ScaleChange(differences); changed && newer != nil {
			if len(differences) > 1 {
				break
			}
			counts = append(counts, string(d.Before))
		}
		newer = older
	}
	return counts
}

func warnOfUndoneScale(cmd *cobra.Command, id string, d jsondiff.Difference) {
	cmdutil.PrintLine(cmd.ErrOrStderr(), "warning: %[1]s was scaled to %[2]s, and this sets its instances back to %[3]s; "+
		"meros apps scale %[1]s %[2]s scales it again", id, d.Before, d.After)
}

// warnIfApplyUndoesScale is silent about a number that the app did not have before it was scaled:
// the user has edited that into the file.
func warnIfApplyUndoesScale(cmd *cobra.Command, a *apply.Applier) {
	for _, c := range a.Changes() {
		d, changed := marathonapi.ScaleChange(c.Differences)
		ofMarathon := c.Kind == marathonapi.KindApp || c.Kind == marathonapi.KindPod
		if !changed || !ofMarathon || a.Marathon() == nil {
			continue
		}
		app := &foundApp{marathon: a.Marathon()}
		app.Ref = marathonapi.Ref{ID: c.ID, Kind: c.Kind}
		h, err := readHistory(cmd.Context(), app)
		if err == nil && slices.Contains(h.scaledFrom(cmd.Context()), string(d.After)) {
			warnOfUndoneScale(cmd, c.ID, d)
		}
	}
}

func (h *appHistory) warnIfRollbackUndoesScale(cmd *cobra.Command, version marathonapi.Time) {
	ctx := cmd.Context()
	current, err := h.Definition(ctx, h.Versions[0])
	if err != nil {
		return
	}
	target, err := h.Definition(ctx, version)
	if err != nil {
		return
	}
	if d, changed := marathonapi.ScaleChange(jsondiff.Definitions(current, target)); changed && len(h.scaledFrom(ctx)) > 0 {
		warnOfUndoneScale(cmd, h.app.ID, d)
	}
}
