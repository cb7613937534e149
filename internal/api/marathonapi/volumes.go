package marathonapi

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/offer"
)

// Volumes are the persistent volumes of one instance. The nth has the ID "ID.n", counted from 0.
type Volumes struct {
	ID    string        `json:"id"`
	App   string        `json:"appId"`
	Role  string        `json:"role"`
	Slave offer.SlaveID `json:"slaveId"`
	State string        `json:"state"`
	Paths []string      `json:"paths"`
	Sizes []int         `json:"sizes"` // MiB
	Empty []int         `json:"empty"` // the volumes whose data are lost

	Lineage    string       `json:"lineage"`
	Generation int          `json:"generation"`
	Copies     []VolumeCopy `json:"copies"`
}

// A VolumeCopy is an orphaned copy of an instance's volumes.
type VolumeCopy struct {
	ID    string `json:"id"`
	State string `json:"state"` // "rival", "outdated" or "unfinished"
}

// Volumes returns those of the apps that the caller may view, and whether that is all apps.
func (c Client) Volumes(ctx context.Context) (all []Volumes, complete bool, err error) {
	answer, err := get[struct {
		Volumes  []Volumes
		Complete bool
	}](ctx, c, "/v2/volumes")
	return answer.Volumes, answer.Complete, err
}

// A VolumeRequest changes an instance's volumes, or a hold on them.
// docs/reference/routes.md lists the actions.
type VolumeRequest struct {
	Action   string        `json:"action"`
	ID       string        `json:"id,omitempty"`
	Token    string        `json:"token,omitempty"`
	Stop     bool          `json:"stop,omitempty"`
	Target   bool          `json:"target,omitempty"`
	Slave    offer.SlaveID `json:"slave,omitempty"`
	Filled   []int         `json:"filled,omitempty"`
	Restored bool          `json:"restored,omitempty"`
	Gone     bool          `json:"gone,omitempty"`
}

// A Hold is the answer to a VolumeRequest.
type Hold struct {
	Stopped     bool          `json:"stopped"`
	Target      string        `json:"target"`
	TargetSlave offer.SlaveID `json:"targetSlaveId"`
	Why         string        `json:"why"` // the target has no slave yet
}

// ChangeVolumes sends a request about the volumes of an app or a pod.
func (c Client) ChangeVolumes(ctx context.Context, app string, q VolumeRequest) (h Hold, err error) {
	err = c(ctx, http.MethodPost, "/v2/volumes"+strings.TrimPrefix(AppRef(app).path(), "/v2/apps"), q, &h)
	return h, err
}

// DescribeVolumes names the volumes that are destroyed with an app or a pod. nameSlave may be nil.
func DescribeVolumes(sets []Volumes, app string, nameSlave func(offer.SlaveID) string) (described []string) {
	if nameSlave == nil {
		nameSlave = func(id offer.SlaveID) string { return string(id) }
	}
	for _, set := range sets {
		if set.App != app || set.State == "orphaned" {
			continue
		}
		if len(set.Paths) == 0 { // a rollback has taken them out of the definition
			described = append(described, fmt.Sprintf("the volumes of instance %s (on slave %s)", set.ID, nameSlave(set.Slave)))
		}
		for n, path := range set.Paths {
			if !slices.Contains(set.Empty, n) {
				described = append(described, fmt.Sprintf("volume %s.%d (%s, %d MiB on slave %s)", set.ID, n, path, set.Sizes[n], nameSlave(set.Slave)))
			}
		}
	}
	return described
}

// NumericUsers returns the user IDs that an app or the containers of a pod name by number.
func (c Client) NumericUsers(ctx context.Context, r Ref) (uids []string, err error) {
	type definition struct {
		User       string
		Containers []struct{ User string }
		Container  struct {
			Docker struct{ Parameters []struct{ Key, Value string } }
		}
	}
	var def definition
	var answer any = &def
	if r.Kind == KindApp {
		answer = &struct{ App *definition }{&def}
	}
	if err := c(ctx, http.MethodGet, r.path(), nil, answer); err != nil {
		return nil, err
	}

	add := func(user string) {
		name, _, _ := strings.Cut(user, ":")
		if uid, err := strconv.ParseUint(name, 10, 32); err == nil {
			uids = append(uids, strconv.FormatUint(uid, 10))
		}
	}
	add(def.User)
	for _, k := range def.Containers {
		add(k.User)
	}
	for _, p := range def.Container.Docker.Parameters {
		if p.Key == "user" {
			add(p.Value)
		}
	}
	return uids, nil
}
