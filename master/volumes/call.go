package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

// A call is one run of a procedure.
type call struct {
	client  *Client
	survey  *volumeapi.Survey
	options Options
	result  Result

	numericUsers []string // whose files keep their owner's number in a move
}

// run gives a procedure a fresh view of the cluster.
func (c *Client) run(ctx context.Context, id string, o Options, procedure func(*call) error) (Result, error) {
	if id == "" {
		return Result{}, errors.New(`volume "": is empty (allowed: a whole ID)`)
	}
	sv, err := c.survey(ctx, id)
	if err != nil {
		return Result{}, err
	}
	defer sv.CloseIdle()

	this := &call{client: c, survey: sv, options: o}
	err = procedure(this)
	if err != nil && ctx.Err() != nil {
		err = volumeapi.Mark(err, ctx.Err())
	}
	return this.result, err
}

// find returns the only volume with an ID.
func (c *call) find(id string) (*volumeapi.Volume, error) {
	var found *volumeapi.Volume
	var places []string
	for _, v := range c.survey.Volumes {
		if v.ID == id && (c.options.On == "" || c.options.On == v.Slave) {
			found = v
			places = append(places, fmt.Sprintf("%s (role %s on %s)", v.ID, v.Role, v.Slave))
		}
	}

	switch {
	case found == nil:
		return nil, c.explainMissing(id)
	case len(places) > 1:
		return nil, &client.AmbiguousError{Kind: "volume", Name: id, Candidates: places}
	case found.State == volumeapi.Deleting:
		return nil, volumeapi.Mark(found.CheckSettled(), client.ErrNotFound)
	}
	c.setPlace(found.ID, found.Host)
	return found, found.CheckSettled()
}

// explainMissing says "not found" only if those who would know the volume have answered.
func (c *call) explainMissing(id string) error {
	unknown := c.ownerSilence(id)
	if frameworknames.AppOfVolume(id) == "" && len(c.survey.Absent) > 0 { // a new leader does not know their volumes
		unknown = volumeapi.AbsentError(c.survey.Absent[0])
	}
	if unknown != nil {
		return fmt.Errorf("look for volume %.200q: %w", id, unknown)
	}
	return fmt.Errorf("volume %.200q: %w (allowed: a whole ID)", id, client.ErrNotFound)
}

// ownerSilence returns why the framework that a volume's ID names did not answer, or nil.
func (c *call) ownerSilence(id string) error {
	if kind, _, _, ofObject := kindapi.ParseTaskID(offer.TaskID(id)); ofObject {
		return c.survey.Silent[kind]
	}
	if frameworknames.AppOfVolume(id) != "" {
		return c.survey.Silent[c.client.cfg.Marathon]
	}
	return nil
}

// findToHold is find for a call that needs the volume to itself. Without its framework's answer, a
// volume looks like one that needs no hold.
func (c *call) findToHold(id string) (*volumeapi.Volume, error) {
	v, err := c.find(id)
	if err := cmp.Or(c.survey.MarathonErr, err); err != nil {
		return nil, err
	}
	if v.Set != nil || c.options.AllowUnheld {
		return v, nil
	}

	if err := c.ownerSilence(id); err != nil {
		return nil, err
	}
	if frameworknames.AppOfVolume(id) != "" && v.State != volumeapi.Orphaned {
		return nil, fmt.Errorf("%v is an app's, but no Marathon named %q lists it for you%w",
			v, c.client.cfg.Marathon, volumeapi.Remedy("; correct Config.Marathon, or set Options.AllowUnheld", ""))
	}
	return v, nil
}

// confirm asks the caller. incoming is how many bytes will be written beside the data that are lost.
func (c *call) confirm(ctx context.Context, v *volumeapi.Volume, incoming int64, loses ...*volumeapi.Volume) error {
	if c.options.Confirm == nil {
		return ctx.Err()
	}

	var step Step
	if v != nil {
		step.Volume = exportVolume(v)
	}
	for _, w := range loses {
		step.Loses = append(step.Loses, exportVolume(w))
	}
	if slices.ContainsFunc(step.Loses, func(w Volume) bool { return w.State != Lost }) {
		step.KeptFor, step.NotKept = c.survey.TrashPeriod(ctx, v.Host, incoming, loses)
	}

	if err := c.options.Confirm(step); err != nil {
		return err
	}
	return ctx.Err()
}

func (c *call) report(p Progress) {
	if c.options.Progress != nil {
		c.options.Progress(p)
	}
}

func (c *call) warn(warning string) {
	if warning != "" {
		c.result.Warnings = append(c.result.Warnings, warning)
	}
}

func (c *call) setPlace(id string, host client.Slave) {
	c.result.ID = id
	c.result.Slave, c.result.Hostname = host.ID, host.Hostname
}
