package marathon

import (
	"net/http"
	"slices"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/internal/marathoncore"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/offer"
)

// volumes lists persistent volumes at /v2/volumes, and changes those of an app at /v2/volumes/ID.
func (c *call) volumes(rest string) *spec.Error {
	if rest == "" {
		if err := c.method(http.MethodGet); err != nil {
			return err
		}
		var all []marathoncore.Volumes
		c.l.view(func(k *marathoncore.Core) { all = k.Volumes() })
		c.reply(200, map[string]any{"volumes": slices.DeleteFunc(all, func(v marathoncore.Volumes) bool { return !c.sees(v.App) }), "complete": c.sees("")})
		return nil
	}
	if err := c.method(http.MethodPost); err != nil {
		return err
	}
	id, err := c.appID(rest)
	if err != nil {
		return err
	}
	result, err := c.withBody(Request{Do: marathontypes.ChangeVolumes, ID: id})
	if err != nil {
		return err
	}
	hold := result.Hold
	if hold == nil {
		hold = &marathontypes.Hold{}
	}
	if hold.Target != "" && hold.TargetSlave == "" {
		w, _ := c.l.launcher.Explain(offer.TaskID(hold.Target))
		hold.Why = w.Why
		if d := w.Demand; d != nil && (d.Reason == offer.ReasonConditionFailed || phrase.UnmetConstraint.In(d.Message)) {
			return marathoncore.Errorf(409, "Nothing was changed: the new volume %s. Choose another slave, or change the app's constraints.", w.Demand.Message)
		}
	}
	c.reply(200, hold)
	return nil
}
