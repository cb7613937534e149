package command

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// servesRows stands for a database: it prints the data that it starts on.
const servesRows = `touch data/lock; echo "serving [$(cat data/rows)]"; exec sleep 600`

// A trashCluster has one database, which is an app or an object.
type trashCluster struct {
	*appsCluster
	db       string
	workDirs string // a pattern
}

func (c *trashCluster) startMarathon(size int) {
	address := reservePorts(c.t, 1)[0]
	c.marathon.url = "http://" + address
	startNode(c.t, c.dir, "marathon", "marathon", "--http", address, "--master", c.seeds, "--role", "db")
	c.awaitOutput("[", "apps", "--json")
	c.write("db.yaml", fmt.Sprintf(`{"id": "/db", "cpus": 0.1, "mem": 32, "cmd": %q,
		"upgradeStrategy": {"minimumHealthCapacity": 0, "maximumOverCapacity": 0, "minUptimeSeconds": 0},
		"container": {"type": "MESOS", "volumes": [{"containerPath": "data", "mode": "RW", "persistent": {"size": %d}}]}}`, servesRows, size))
}

// volume waits until the database has started on the only volume, and returns its directory.
func (c *trashCluster) volume() string {
	var found []string
	testenv.Eventually(c.t, "one volume is in use", func() bool {
		listed := c.said("volumes", "--json")
		found, _ = filepath.Glob(c.workDirs + "/volumes/roles/*/*/lock")
		return len(found) == 1 && strings.Count(listed, `"state"`) == 1 && strings.Contains(listed, "in-use")
	})
	return filepath.Dir(found[0])
}

func (c *trashCluster) insert(rows string) {
	require.NoError(c.t, os.WriteFile(c.volume()+"/rows", []byte(rows), 0o644))
}

func (c *trashCluster) awaitServing(rows string) {
	c.t.Helper()
	c.awaitOutput("serving ["+rows+"]", "logs", c.db)
}

func (c *trashCluster) entries() (ids []string) {
	var rows []struct{ Entry string }
	require.NoError(c.t, json.Unmarshal([]byte(c.said("volumes", "--trash", "--json")), &rows))
	for _, row := range rows {
		ids = append(ids, row.Entry)
	}
	return ids
}

// slip runs a command that destroys the volume, and returns the entry that this leaves.
func (c *trashCluster) slip(line string) (entry, output string) {
	before := c.entries()
	output = c.sh(0, line)
	testenv.Eventually(c.t, "a new entry", func() bool { return len(c.entries()) > len(before) })
	return c.entries()[0], output
}

// slipAfterDryRun requires that both name the volume and the way back.
func (c *trashCluster) slipAfterDryRun(line string) (entry, output string) {
	id, before := filepath.Base(c.volume()), c.entries()
	dry := c.sh(0, line+" --dry-run")
	require.Equal(c.t, id, filepath.Base(c.volume()))
	require.Equal(c.t, before, c.entries())
	entry, output = c.slip(line)
	for _, text := range []string{dry, output} {
		require.Contains(c.t, text, id)
		require.Contains(c.t, text, "meros volumes recover")
	}
	return entry, output
}

func (c *trashCluster) undoWrongArchive() {
	c.insert("before the restore")
	c.sh(0, "echo wrong >rows && chmod 644 rows && tar -cf wrong.tar rows")
	_, output := c.slipAfterDryRun("meros volumes restore " + c.db + " wrong.tar")
	require.NotContains(c.t, output, "warning")
	c.awaitServing("wrong")
	c.sh(0, regexp.MustCompile(`meros volumes recover .*`).FindString(output))
	c.awaitServing("before the restore")
}

// undoCancelledRemoval follows the advice for an app that a cancel has brought back without its data.
func (c *trashCluster) undoCancelledRemoval() {
	send := func(method, path, body string) string {
		r, err := http.NewRequestWithContext(c.t.Context(), method, c.marathon.url+path, strings.NewReader(body))
		require.NoError(c.t, err)
		r.Header.Set("Content-Type", "application/json")
		r.Close = true
		resp, err := http.DefaultClient.Do(r)
		require.NoError(c.t, err)
		defer resp.Body.Close()
		var answer struct{ DeploymentID, Message string }
		require.NoError(c.t, json.NewDecoder(resp.Body).Decode(&answer))
		require.Less(c.t, resp.StatusCode, 300, answer.Message)
		return answer.DeploymentID
	}
	c.insert("before the cancel")
	stuck := send("PUT", "/v2/groups", `{"id": "/", "apps": [{"id": "/huge", "cmd": "true", "cpus": 64, "mem": 32}]}`)
	c.awaitOutput("deleted", "volumes", "--trash")
	send("DELETE", "/v2/deployments/"+stuck, "")

	c.awaitOutput("meros volumes recover", "status")
	require.Contains(c.t, c.sh(0, "meros apply --await-data --timeout 10s db.yaml"), "/db waits for")
	c.sh(0, regexp.MustCompile(`meros volumes recover \S+\.0`).FindString(c.said("status")))
	c.awaitServing("before the cancel")
}

// followWayBack runs only the printed advice after a deletion, and requires that nothing starts before the last step.
func (c *trashCluster) followWayBack(printed, rows string) {
	output := c.sh(0, strings.Replace(regexp.MustCompile(`meros apply --await-data FILE`).FindString(printed), "FILE", "db.yaml", 1))
	c.awaitOutput("volume-missing", "status")
	started, _ := filepath.Glob(c.workDirs + "/volumes/roles/*/*/lock")
	require.Empty(c.t, started)

	c.sh(0, regexp.MustCompile(`meros volumes recover \S+ trash-\S+`).FindString(output))
	c.awaitServing(rows)
}

// The volume takes 60 % of a small file system, so it can only come back by a rename.
func TestTrash_BringsAnAppsDataBack(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	disk := openFolder(t)
	require.NoError(t, syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=200m,mode=0755"))
	t.Cleanup(func() { require.NoError(t, syscall.Unmount(disk, syscall.MNT_DETACH)) })
	host := startOneMaster(t)
	host.workDir = filepath.Join(disk, "work")
	flags := []string{"--resources", "cpus:2;mem:512;disk:180"}
	slave := host.start("first", flags...)
	c := &trashCluster{&appsCluster{cluster: host.cluster}, "/db", host.workDir}
	c.startMarathon(130)
	c.sh(0, "meros apply db.yaml")
	require.NoError(t, os.WriteFile(c.volume()+"/table", make([]byte, 120<<20), 0o644))

	c.undoWrongArchive()
	require.Contains(t, c.sh(0, "head -c 50M /dev/zero >big && tar -cf big.tar big && meros volumes restore /db big.tar --dry-run"), "too full to keep them")

	c.undoCancelledRemoval()

	c.insert("before volumes delete")
	entry, _ := c.slipAfterDryRun("meros volumes delete /db")
	c.volume()
	require.Contains(t, c.sh(2, "meros volumes recover /db"), entry)
	c.sh(1, "meros volumes recover /db "+entry[:len(entry)-1])
	c.sh(1, "meros volumes delete "+entry)
	c.sh(0, "meros volumes recover /db "+entry)
	c.awaitServing("before volumes delete")

	c.insert("before apps delete")
	entry, _ = c.slip("meros apps delete /db")
	slave.kill()
	slave = host.start("second", flags...)
	c.awaitOutput(entry, "volumes")
	for _, line := range commandsOf(t, "docs/volumes.md#The trash") {
		c.sh(0, strings.ReplaceAll(line, "ENTRY", entry))
	}
	c.awaitServing("before apps delete")
	require.FileExists(t, c.volume()+"/table")

	c.insert("before the advice")
	_, printed := c.slip("meros apps delete /db")
	c.followWayBack(printed, "before the advice")

	// An allocation purges nothing, but writing does.
	entry, _ = c.slip("meros apps delete /db")
	logged := len(slave.said())
	const run = "meros run --cpus 0.1 --mem 256 --disk 150 -- "
	c.sh(0, run+"true")
	require.NotContains(t, slave.said()[logged:], "deleted sandboxes", "they could not make room")
	require.Contains(t, c.entries(), entry)
	c.awaitOutput("trash-holds-space", "status")
	c.sh(0, run+`sh -c 'for i in $(seq 140); do head -c 1M /dev/zero >>file || exit; done'`)
	require.NotContains(t, c.entries(), entry)
	require.Regexp(t, "purging a trash entry.*"+entry, slave.said()[logged:])
}

// serveStores runs a controller whose objects are databases.
func serveStores(t *testing.T, cfg meros.Config) {
	type spec struct {
		Slave         offer.SlaveID `json:"slave"`
		More          []string      `json:"more,omitempty"` // keys besides "main"
		RestartOnLoss bool          `json:"restartOnLoss,omitempty"`
	}
	stores, err := controller.New(controller.Kind[spec, int]{Name: "store", Reconcile: func(o *controller.Object[spec, int], p *controller.Pass) error {
		volume := launcher.Volume{Path: "data", Size: resource.Units(8), RestartOnLoss: o.Spec.RestartOnLoss}
		for _, key := range append([]string{"main"}, o.Spec.More...) {
			p.Start(key, "", launcher.Task{Slave: o.Spec.Slave, Volumes: []launcher.Volume{volume},
				Task: offer.Task{Endless: true, Resources: resource.Must("cpus:0.1;mem:32"), Command: &offer.Command{Shell: true, Value: servesRows}}})
		}
		return nil
	}}, controller.Config{})
	require.NoError(t, err)

	cfg.Dir = t.TempDir()
	cfg.NoMaster, cfg.NoSlave = true, true
	n, err := meros.New(cfg)
	require.NoError(t, err)
	require.NoError(t, n.Register("store", stores.Serve))
	ended := make(chan error, 1)
	go func() { ended <- n.Run(t.Context()) }()
	t.Cleanup(func() { assert.NoError(t, <-ended) })
}

func TestTrash_BringsAnObjectsDataBack(t *testing.T) {
	t.Parallel()
	testenv.Integration(t)
	host := startCluster(t, 1, 2)
	c := &trashCluster{&appsCluster{cluster: host}, "store/db", host.dir + "/slave-*"}
	serveStores(t, meros.Config{Masters: []string{c.seeds}})
	c.awaitOutput("NAME", "get", "store")
	applyOn := func(slave string) (output string) {
		c.write("db.yaml", "kind: store\nname: db\nspec: {slave: "+slave+"}")
		output = c.sh(0, "meros apply db.yaml")
		c.volume()
		return output
	}

	applyOn("s-1")
	c.undoWrongArchive()

	c.insert("before the advice")
	_, printed := c.slip("meros delete store db --wipe")
	c.followWayBack(printed, "before the advice")

	c.slip("meros delete store db --wipe")
	c.sh(0, "meros apply --await-data db.yaml && meros volumes delete store/db")
	c.awaitServing("")

	var entry string
	for _, slave := range []string{"s-1", "s-2"} {
		c.insert("on the way to " + slave)
		entry, _ = c.slipAfterDryRun("meros delete store db --wipe")
		require.Contains(t, applyOn(slave), "starts on empty volumes, while the trash has entry "+entry)
		c.sh(0, "meros volumes recover store/db "+entry)
		c.awaitServing("on the way to " + slave)
		require.Equal(t, slave == "s-2", slices.Contains(c.entries(), entry), "only a copy leaves the entry")
	}

	c.sh(0, "meros volumes purge --dry-run "+entry)
	require.Contains(t, c.sh(0, "meros volumes save "+entry+" -"), "on the way to s-2")
	require.Contains(t, c.sh(0, "meros volumes purge "+entry), "of store/db")
	testenv.Eventually(t, "the entry has left the disk", func() bool {
		kept, _ := filepath.Glob(c.workDirs + "/volumes/trash/" + entry)
		erasing, _ := filepath.Glob(c.workDirs + "/volumes/deleted/*")
		return len(kept)+len(erasing) == 0
	})
	c.sh(0, "meros delete store db --wipe")
}

// A recovery to another slave leaves its entry behind. That entry must not pass for the newest one.
func TestTrash_RecoverDoesNotFallBackToAnOutdatedEntry(t *testing.T) {
	t.Parallel()
	testenv.Integration(t)
	host := startCluster(t, 1, 2)
	c := &trashCluster{&appsCluster{cluster: host}, "store/db", host.dir + "/slave-*"}
	serveStores(t, meros.Config{Masters: []string{c.seeds}})
	c.awaitOutput("NAME", "get", "store")
	c.write("first.yaml", "kind: store\nname: db\nspec: {slave: s-1}")
	c.write("second.yaml", "kind: store\nname: db\nspec: {slave: s-2}")
	const wipe, recoverData = "meros delete store db --wipe", "meros volumes recover store/db"

	c.sh(0, "meros apply first.yaml")
	c.insert("old")
	outdated, _ := c.slip(wipe)
	c.sh(0, "meros apply --await-data second.yaml && "+recoverData)
	c.awaitServing("old")

	c.insert("new")
	second := host.slaves[0]
	if strings.Contains(c.volume(), "/slave-2/") {
		second = host.slaves[1]
	}
	newest, _ := c.slip(wipe)
	c.sh(0, "meros apply --await-data first.yaml")

	second.kill()
	require.Contains(t, c.sh(2, recoverData), "could not be asked")
	second.start()
	c.awaitOutput(newest, "volumes", "--trash")

	c.sh(0, "meros volumes purge "+newest)
	require.Contains(t, c.sh(2, recoverData), "recovered or saved before")

	c.sh(0, recoverData+" "+outdated)
	c.awaitServing("old")
	c.sh(0, wipe)
}

func TestTrash_ApplyDoesNotWaitForASlaveThatHangs(t *testing.T) {
	t.Parallel()
	testenv.Integration(t)
	host := startOneMaster(t)
	slave := host.start("first", "--resources", "cpus:2;mem:512;disk:4")
	c := &trashCluster{appsCluster: &appsCluster{cluster: host.cluster}}
	c.startMarathon(8) // which does not fit, so no task is left behind
	c.awaitOutput(" connected", "slaves")

	require.NoError(t, slave.cmd.Process.Signal(syscall.SIGSTOP))
	defer func() { require.NoError(t, slave.cmd.Process.Signal(syscall.SIGCONT)) }()
	require.Regexp(t, "/db starts on empty volumes.*within 300ms.*meros volumes --trash", c.sh(0, "meros apply -d db.yaml"))
}
