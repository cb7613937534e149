package work

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

// forgetEarlier carries out --again: it frees the ID of a job that has ended.
func (f *submitFlags) forgetEarlier(ctx context.Context, jobs *jobclient.Client, s job.Submission) error {
	if !f.again {
		return nil
	}
	earlier, err := jobs.Get(ctx, f.id)
	switch {
	case errors.Is(err, jobclient.ErrExpired):
		earlier.ID = f.id
	case isNotFound(err):
		return nil
	case err != nil:
		return fmt.Errorf("--again: %w", err)
	case !earlier.State.Ended():
		return fmt.Errorf("--again: the job %s has not ended; wait for it, or use meros batch cancel", earlier.ID)
	}
	if err := f.checkDependencies(ctx, jobs); err != nil { // the launcher checks those only for a new ID
		return err
	}
	// While the ID is taken this creates nothing. It keeps an invalid job from costing the earlier result.
	_, err = jobs.Submit(ctx, s)
	if refusal, refused := errors.AsType[*client.Error](err); err == nil || refused && refusal.Status == http.StatusConflict {
		err = jobs.Forget(ctx, earlier.ID)
		if isNotFound(err) { // as when the request was repeated after a lost answer
			return nil
		}
	}
	if err != nil {
		return fmt.Errorf("--again: %w", err)
	}
	return nil
}

// earlierInputs returns the local inputs of the job that has an ID if they differ from ref only in
// their times, and otherwise ref. A fresh checkout thus submits the same job.
func earlierInputs(cmd *cobra.Command, c *client.Client, jobs *jobclient.Client, id string, ref offer.FileRef) offer.FileRef {
	earlier, err := jobs.Get(cmd.Context(), id)
	if err != nil || len(earlier.Inputs) == 0 {
		return ref
	}
	old := earlier.Inputs[len(earlier.Inputs)-1].Ref
	if old == "" || old == ref {
		return ref
	}
	store := newTransfer(cmd, c)
	before, err := store.Tree(cmd.Context(), old)
	if err != nil {
		return ref
	}
	if now, err := store.Tree(cmd.Context(), ref); err != nil || !now.SameContent(before) {
		return ref
	}
	return old
}
