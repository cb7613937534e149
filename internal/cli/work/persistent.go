package work

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/master/volumes"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

// A volume is a persistent volume, as the masters, Marathon and its slave describe it.
type volume struct {
	ID       string          `json:"id"`
	Owner    string          `json:"owner,omitempty"` // an app, or the task that uses it
	Role     string          `json:"role"`
	Path     string          `json:"path"`
	Slave    offer.SlaveID   `json:"slave_id"`
	Hostname string          `json:"hostname"`
	Size     resource.Scalar `json:"size_mib"`
	Bytes    *int64          `json:"used_bytes,omitempty"`
	State    string          `json:"state"`

	Lineage    string `json:"lineage,omitempty"`
	Generation int    `json:"generation,omitempty"` // zero if it is unknown
	// Standing is "conflict", "outdated" or "unfinished", or empty if no other copy has precedence.
	Standing string `json:"standing,omitempty"`

	host client.Slave
	disk resource.Resources   // the volume, unless the masters do not know it
	all  resource.Resources   // of its slave
	set  *marathonapi.Volumes // nil unless Marathon has it
	n    int                  // its number in set

	controller *restAPI    // nil unless it is a controller's
	running    bool        // its controller has a running task on it
	entry      *trashEntry // nil unless save was given an entry of the trash
}

// A volumeList is the volumes that the caller may see.
type volumeList struct {
	cmd       *cobra.Command
	master    *client.Client
	config    volumes.Config
	entry     *trashEntry
	marathon  marathonapi.Client
	volumes   []*volume
	connected []client.Slave // those with an HTTP address
	absent    []client.Slave // those that are away, but not gone
	noAddress []client.Slave // those that are connected, but serve no HTTP
	gone      []client.Slave
	unasked   error // why Marathon, which runs, did not answer

	trash        []*trashEntry // what findTrash has found, newest first
	trashUnknown []string      // the hosts whose trash it has not seen
	trashHidden  bool          // findTrash has learned that the caller is no operator
	leftBehind   []leftVolume  // what findTrash has found beside the trash
}

func newVolumes() *cobra.Command {
	cmd := restCommand("volumes", "List, save, restore, move, adopt, delete and recover persistent volumes", []string{marathonName}, listVolumes)
	cmdutil.AddJSON(cmd)
	cmd.Flags().Bool("trash", false, "list only the deleted data that slaves still keep, which --json otherwise leaves out")
	ack := apiCommand("ack APP", "Acknowledge that an app has restarted on empty volumes", marathonName, func(cmd *cobra.Command, api *restAPI, args []string) error {
		app, err := findApp(cmd.Context(), api, args[0])
		if err == nil {
			_, err = app.marathon.ChangeVolumes(cmd.Context(), app.ID, marathonapi.VolumeRequest{Action: "acknowledge"})
		}
		if err == nil {
			cmdutil.PrintNotice(cmd.ErrOrStderr(), "%s has no unacknowledged loss of volumes now", app.ID)
		}
		return err
	})
	cmd.AddCommand(newVolumeSave(), newVolumeRestore(), newVolumeMove(), newVolumeAdopt(), newVolumeDelete(), newVolumeRecover(), newVolumePurge(), ack)
	return cmd
}

// findVolumes asks the masters first, so that a volume created meanwhile is not taken for an orphan.
func findVolumes(ctx context.Context, cmd *cobra.Command, s *restSession) (*volumeList, error) {
	var answer struct {
		Slaves []struct {
			client.Slave
			PID  string
			Full resource.Resources `json:"resources_full"`
		}
	}
	if err := s.master.Do(ctx, http.MethodGet, "/slaves", nil, &answer); err != nil {
		return nil, err
	}
	inv := &volumeList{cmd: cmd, master: s.master, config: volumes.Config{MarathonAddress: *s.addresses[marathonName]}}
	var sets []marathonapi.Volumes
	complete := false
	api, err := s.find(ctx, marathonName)
	if err == nil {
		inv.marathon = api.marathon()
		sets, complete, err = inv.marathon.Volumes(ctx)
	}
	if _, none := errors.AsType[notRunning](err); err != nil && !none {
		inv.unasked = fmt.Errorf("ask Marathon for its volumes: %w", err)
	}
	hosts, known := map[offer.SlaveID]client.Slave{}, map[[3]string]*volume{}
	for _, row := range answer.Slaves {
		_, row.Address, _ = strings.Cut(row.PID, "@")
		hosts[row.ID] = row.Slave
		switch {
		case row.State == "gone":
			inv.gone = append(inv.gone, row.Slave)
		case row.State != "connected":
			inv.absent = append(inv.absent, row.Slave)
		case row.Address == "":
			inv.noAddress = append(inv.noAddress, row.Slave)
		default:
			inv.connected = append(inv.connected, row.Slave)
		}
		for _, r := range row.Full.Volumes() {
			if row.State == "gone" {
				break
			}
			v := &volume{ID: r.Volume.ID, Role: r.Role(), Path: r.Volume.ContainerPath, Slave: row.ID, Size: r.Scalar, State: "unknown",
				disk: resource.Resources{r}, all: row.Full}
			if complete && access.AppOfVolume(v.ID) != "" {
				v.State = "orphaned"
			}
			inv.volumes, known[[3]string{string(v.Slave), v.Role, v.ID}] = append(inv.volumes, v), v
		}
	}
	for _, set := range sets {
		for n := 0; ; n++ {
			id := fmt.Sprint(set.ID, ".", n)
			v := known[[3]string{string(set.Slave), set.Role, id}]
			if v == nil && n >= len(set.Paths) {
				break
			} else if v == nil {
				v = &volume{ID: id, Role: set.Role, Path: set.Paths[n], Slave: set.Slave, Size: resource.Units(int64(set.Sizes[n]))}
				inv.volumes = append(inv.volumes, v)
			}
			v.Owner, v.State, v.set, v.n = set.App, set.State, &set, n
			if slices.Contains(set.Empty, n) || hosts[v.Slave].State == "gone" {
				v.State = "lost"
			}
		}
	}
	for _, v := range inv.volumes {
		if v.host = hosts[v.Slave]; v.host.ID == "" { // the masters have forgotten it
			v.host = client.Slave{ID: v.Slave, Hostname: string(v.Slave), State: "gone"}
			if v.State == "in-use" { // Marathon waits for it, so nobody has given it up
				v.host.State = "unreachable"
			} else {
				v.State = "lost"
			}
		}
		if v.host.State == "unreachable" && (v.State == "in-use" || v.State == "idle") {
			v.State = "unreachable"
		}
		v.Hostname = v.host.Hostname
	}
	inv.reviewOrphans(ctx, s)
	inv.compareGenerations(sets)
	slices.SortFunc(inv.volumes, func(a, b *volume) int { return cmp.Or(cmp.Compare(a.Owner, b.Owner), cmp.Compare(a.ID, b.ID)) })
	return inv, nil
}

// connect returns a client of a slave.
func (inv *volumeList) connect(s client.Slave) (*client.Client, error) {
	if s.State == "gone" || s.State == "unreachable" || s.Address == "" {
		return nil, errAbsent(s)
	}
	return inv.master.Slave(s)
}

func errAbsent(s client.Slave) error {
	return fmt.Errorf("slave %s (%s) is %s and cannot be asked", s.Hostname, s.ID, s.State)
}

// slaveVolumes is a slave's list of its volumes.
type slaveVolumes struct {
	Volumes []struct {
		ID, Role, Task string
		Bytes          *int64
	}
	KeepsAttributes bool `json:"keeps_attributes"`

	Trash        []trashEntry
	LeftBehind   []leftVolume `json:"left_behind"`
	TrashHidden  bool         `json:"trash_hidden"`
	TrashSeconds int64        `json:"trash_seconds"` // zero if it has no trash
	TrashRoom    int64        `json:"trash_room"`    // bytes that may be written before the last entry is purged
}

// noVolume is no volume's ID, so a slave that is asked for it measures none.
const noVolume = "."

// askSlave returns the part of a slave's list that the query selects.
func (inv *volumeList) askSlave(ctx context.Context, s client.Slave, query url.Values) (answer slaveVolumes, err error) {
	node, err := inv.connect(s)
	if err != nil {
		return answer, err
	}
	err = node.Do(ctx, http.MethodGet, "/volumes?"+query.Encode(), nil, &answer)
	if errors.Is(err, client.ErrNotFound) {
		err = fmt.Errorf("slave %s runs an earlier release, which cannot copy volumes: upgrade it", s.Hostname)
	} else if err != nil {
		err = fmt.Errorf("slave %s: %w", s.Hostname, err)
	}
	return answer, err
}

// measure asks a slave for the use of its volumes, or of the one with an ID.
func (inv *volumeList) measure(ctx context.Context, s client.Slave, id string) error {
	answer, err := inv.askSlave(ctx, s, url.Values{"id": {id}})
	if err != nil {
		return err
	}
	for _, v := range inv.volumes {
		for _, row := range answer.Volumes {
			if v.Slave != s.ID || v.ID != row.ID || v.Role != row.Role {
				continue
			}
			if v.Bytes = row.Bytes; v.set == nil && row.Task != "" {
				v.Owner, v.State = row.Task, "in-use"
			} else if v.State == "unknown" && access.AppOfVolume(v.ID) == "" {
				v.State = "idle"
			}
		}
	}
	return nil
}

func listVolumes(cmd *cobra.Command, s *restSession, _ []string) error {
	inv, err := findVolumes(cmd.Context(), cmd, s)
	if err != nil {
		return err
	}
	if onlyTrash, _ := cmd.Flags().GetBool("trash"); onlyTrash {
		entries := inv.findTrash("")
		if inv.trashHidden {
			cmdutil.PrintNotice(cmd.ErrOrStderr(), "%s", trashIsHidden)
		}
		inv.nameLeftBehind(func(leftVolume) bool { return true })
		return printTrash(cmd, entries)
	}

	var hosts []client.Slave
	asked := map[offer.SlaveID]bool{}
	for _, v := range inv.volumes {
		if !asked[v.Slave] && v.host.State != "gone" {
			asked[v.Slave] = true
			hosts = append(hosts, v.host)
		}
	}
	failures := askSlaves(cmd.Context(), hosts, func(ctx context.Context, s client.Slave) error { return inv.measure(ctx, s, "") })
	unlisted := slices.DeleteFunc(slices.Clone(inv.absent), func(s client.Slave) bool { return asked[s.ID] })
	if len(unlisted) > 0 { // a new leader does not know their volumes
		failures = append(failures, fmt.Errorf("volumes of absent slaves (%d) may be missing: %w", len(unlisted), errAbsent(unlisted[0])))
	}
	for _, err := range append(failures, inv.unasked) {
		if err != nil {
			cmdutil.PrintNotice(cmd.ErrOrStderr(), "warning: %s", cmdutil.OneLine(err))
		}
	}

	for _, v := range inv.volumes {
		if v.State == "unknown" && v.running { // a slave tells only those who may copy the volume
			v.State = "in-use"
		}
	}
	err = cmdutil.PrintList(cmd, inv.volumes, "ID\tOWNER\tPATH\tSLAVE\tSIZE\tUSED\tGENERATION\tSTATE", func(v *volume) []string {
		return []string{v.ID, cmdutil.OrDash(v.ownerName()), cmdutil.OrDash(v.Path), cmdutil.OrDash(v.Hostname), fmt.Sprint(v.Size, " MiB"), usedBytes(v.Bytes), v.describeGeneration(), v.State}
	})
	if err != nil || cmdutil.WantsJSON(cmd) {
		return err
	}
	entries := inv.findTrash("")
	inv.nameLeftBehind(func(leftVolume) bool { return true })
	if len(entries) == 0 {
		return nil
	}
	fmt.Fprintln(cmd.OutOrStdout())
	return printTrash(cmd, entries)
}

func usedBytes(n *int64) string {
	if n == nil {
		return "-"
	}
	return byteSize(*n)
}

// ownerName prefers an object's name to the ID of its task.
func (v *volume) ownerName() string { return cmp.Or(v.ownerOfKind(""), v.Owner) }

func (v *volume) String() string {
	if v.entry != nil {
		return v.entry.String()
	}
	if v.Owner == "" {
		return fmt.Sprintf("volume %s (%v MiB on %s)", v.ID, v.Size, v.Hostname)
	}
	return fmt.Sprintf("volume %s of %s (%v MiB on %s)", v.ID, v.ownerName(), v.Size, cmp.Or(v.Hostname, "no slave"))
}

// surveyVolumes asks the master and the frameworks, for a command made by cmdutil.ClientCommand.
func surveyVolumes(cmd *cobra.Command, c *client.Client) *volumeList {
	s := &restSession{flags: *cmd.Flag("context").Value.(*cmdutil.ContextFlag).Target, master: c, addresses: map[string]*string{marathonName: new("")}}
	defer func() {
		for _, c := range s.opened {
			c.Close()
		}
	}()
	ctx, cancel := silence.Limit(cmd.Context(), 5*time.Second)
	defer cancel()
	inv, err := findVolumes(ctx, cmd, s)
	if err != nil {
		inv = &volumeList{unasked: err}
	}
	return inv
}

// SlavesWithVolumes returns the slaves for which NameVolumes would name any.
func SlavesWithVolumes(cmd *cobra.Command, c *client.Client) map[offer.SlaveID]bool {
	inv, slaves := surveyVolumes(cmd, c), map[offer.SlaveID]bool{}
	for _, v := range inv.volumes {
		if v.State != "deleting" {
			slaves[v.Slave] = true
		}
	}
	if inv.unasked != nil {
		cmdutil.PrintNotice(cmd.ErrOrStderr(), "warning: further slaves may have volumes: %s", cmdutil.OneLine(inv.unasked))
	}
	return slaves
}

// NameVolumes prints a line for each persistent volume of a slave, and returns their number. It is
// for a command made by cmdutil.ClientCommand that drains the slave or, with gone, gives it up.
func NameVolumes(cmd *cobra.Command, c *client.Client, slave offer.SlaveID, gone bool) (n int) {
	inv, out := surveyVolumes(cmd, c), cmd.ErrOrStderr()
	for _, v := range inv.volumes {
		switch {
		case v.Slave != slave || v.State == "deleting":
			continue
		case gone:
			cmdutil.PrintNotice(out, "this gives up %v", v)
		case v.set != nil && v.n == 0:
			cmdutil.PrintNotice(out, "an instance of %s cannot move by itself, since its volumes are on %s; move it with: meros volumes move %s SLAVE", v.Owner, v.Hostname, v.ID)
		case v.set == nil:
			cmdutil.PrintNotice(out, "%v stays there, and a task that needs it cannot move", v)
		}
		n++
	}
	if inv.unasked != nil && (gone || n > 0) {
		cmdutil.PrintNotice(out, "warning: the slave may have further volumes: %s", cmdutil.OneLine(inv.unasked))
	}
	return n
}
