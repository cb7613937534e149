// Package volumeapi gathers what the masters, the frameworks and the slaves know about persistent
// volumes and the trash. Package master/volumes bases its procedures on that, and the command its
// names, tables and advice.
package volumeapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A Query says whom a survey asks.
type Query struct {
	Marathon        string // its framework name
	MarathonAddress string // empty to ask the masters for it
	// Volume, if set, is the only volume about which a controller is asked.
	Volume string
}

// A Survey has the volumes that the caller may see.
type Survey struct {
	Masters   *client.Client
	Marathon  marathonapi.Client // nil unless it was found
	Volumes   []*Volume
	Slaves    map[offer.SlaveID]client.Slave
	Connected []client.Slave // those with an HTTP address
	Absent    []client.Slave // those that are away, but not gone

	MarathonErr error // why Marathon, which runs, did not answer
	// Silent says, by name, why frameworks did not answer. It includes disconnected ones.
	Silent map[string]error

	// AskForTrash sets these fields.
	Trash        []*Entry // newest first
	TrashUnknown []string // the hosts whose trash was not seen
	TrashHidden  bool     // the caller is no operator
	LeftBehind   []LeftVolume

	query      Query
	noAddress  []client.Slave // connected, but without an HTTP address
	gone       []client.Slave
	newestLoss trashLoss
	opened     []*client.Client
}

// TakeSurvey asks the masters and the frameworks, but no slave. The masters come first, so that a
// volume created meanwhile is not taken for an orphan.
func TakeSurvey(ctx context.Context, masters *client.Client, q Query) (*Survey, error) {
	sv := &Survey{Masters: masters, Slaves: map[offer.SlaveID]client.Slave{}, Silent: map[string]error{}, query: q}
	if err := sv.askMasters(ctx); err != nil {
		return nil, err
	}

	sets, complete, err := sv.askMarathon(ctx)
	if err != nil && !errors.Is(err, errNoFramework) {
		err = fmt.Errorf("ask Marathon for its volumes: %w", err)
		sv.Silent[q.Marathon] = err
		if !errors.Is(err, errDisconnected) {
			sv.MarathonErr = err
		}
	}

	sv.addSets(sets, complete)
	for _, v := range sv.Volumes {
		sv.locate(v)
	}
	sv.excludeOtherMarathons(ctx)
	sv.askControllers(ctx)
	sv.compareGenerations(sets)
	slices.SortFunc(sv.Volumes, func(a, b *Volume) int { return cmp.Or(cmp.Compare(a.Owner, b.Owner), cmp.Compare(a.ID, b.ID)) })
	return sv, nil
}

// CloseIdle closes the idle connections to frameworks.
func (sv *Survey) CloseIdle() {
	for _, c := range sv.opened {
		c.Close()
	}
}

func (sv *Survey) askMasters(ctx context.Context) error {
	var answer struct {
		Slaves []struct {
			client.Slave
			PID  string
			Full resource.Resources `json:"resources_full"`
		}
	}
	if err := sv.Masters.Do(ctx, http.MethodGet, "/slaves", nil, &answer); err != nil {
		return err
	}

	for _, row := range answer.Slaves {
		_, row.Address, _ = strings.Cut(row.PID, "@")
		sv.Slaves[row.ID] = row.Slave
		switch {
		case row.State == SlaveGone:
			sv.gone = append(sv.gone, row.Slave)
			continue
		case row.State != SlaveConnected:
			sv.Absent = append(sv.Absent, row.Slave)
		case row.Address == "":
			sv.noAddress = append(sv.noAddress, row.Slave)
		default:
			sv.Connected = append(sv.Connected, row.Slave)
		}
		for _, r := range row.Full.Volumes() {
			sv.Volumes = append(sv.Volumes, &Volume{ID: r.Volume.ID, Role: r.Role(), Path: r.Volume.ContainerPath,
				Slave: row.ID, Size: r.Scalar, State: Unknown, Disk: resource.Resources{r}, SlaveTotal: row.Full})
		}
	}
	return nil
}

func (sv *Survey) askMarathon(ctx context.Context) (sets []marathonapi.Volumes, complete bool, err error) {
	send, err := sv.connect(ctx, sv.query.Marathon, sv.query.MarathonAddress, true)
	if err != nil {
		return nil, false, err
	}
	sv.Marathon = marathonapi.Client(send)
	return sv.Marathon.Volumes(ctx)
}

// addSets merges Marathon's list into the masters'. Only a complete list reveals orphans.
func (sv *Survey) addSets(sets []marathonapi.Volumes, complete bool) {
	type key struct {
		slave    offer.SlaveID
		role, id string
	}
	known := map[key]*Volume{}
	for _, v := range sv.Volumes {
		known[key{v.Slave, v.Role, v.ID}] = v
		if complete && frameworknames.AppOfVolume(v.ID) != "" {
			v.State = Orphaned
		}
	}

	for _, set := range sets {
		for n := 0; ; n++ {
			id := VolumeID(set.ID, n)
			v := known[key{set.Slave, set.Role, id}]
			if v == nil && n >= len(set.Paths) {
				break
			} else if v == nil {
				v = &Volume{ID: id, Role: set.Role, Path: set.Paths[n], Slave: set.Slave, Size: resource.Units(int64(set.Sizes[n]))}
				sv.Volumes = append(sv.Volumes, v)
			}

			v.Owner = set.App
			v.State = State(set.State)
			v.Set, v.Number = &set, n
			if slices.Contains(set.Empty, n) || sv.Slaves[v.Slave].State == SlaveGone {
				v.State = Lost
			}
		}
	}
}

// locate sets a volume's host, and the state that follows from the host's.
func (sv *Survey) locate(v *Volume) {
	v.Host = sv.Slaves[v.Slave]
	if v.Host.ID == "" { // the masters have forgotten it
		v.Host = client.Slave{ID: v.Slave, Hostname: string(v.Slave), State: SlaveGone}
		if v.State == InUse { // Marathon waits for it, so nobody has given it up
			v.Host.State = SlaveUnreachable
		} else {
			v.State = Lost
		}
	}
	if v.Host.State == SlaveUnreachable {
		v.State = v.State.WhileUnreachable()
	}
	v.Hostname = v.Host.Hostname
}

// Siblings returns all volumes of v's instance of an app, or else only v.
func (sv *Survey) Siblings(v *Volume) []*Volume {
	if v.Set == nil {
		return []*Volume{v}
	}
	return slices.DeleteFunc(slices.Clone(sv.Volumes), func(w *Volume) bool { return w.Set != v.Set })
}
