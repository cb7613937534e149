package command

import (
	"crypto/sha256"
	"fmt"
	"html"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// A fileUser runs shell lines in a directory of its own.
type fileUser struct {
	cliUser
	dir string
}

func newFileUser(t *testing.T, c *cluster) fileUser {
	u, bin := fileUser{newUser(t), t.TempDir()}, t.TempDir()
	require.NoError(t, os.Symlink(binary, filepath.Join(bin, "meros")))
	u.env = append(u.env, "MEROS_MASTER="+c.seeds, "PATH="+bin+":"+os.Getenv("PATH"))
	c.awaitSlaves()
	return u
}

func (u fileUser) sh(succeeds bool, line string) string {
	u.t.Helper()
	cmd := exec.Command("sh", "-ec", line)
	cmd.Dir, cmd.Env = u.dir, append(os.Environ(), u.env...)
	out, err := cmd.CombinedOutput()
	require.Equal(u.t, succeeds, err == nil, "%s: %v: %s", line, err, out)
	return string(out)
}

func (u fileUser) awaitProblem(code string, listed bool) {
	u.t.Helper()
	testenv.Eventually(u.t, fmt.Sprint(code, " is listed: ", listed), func() bool {
		out, _ := u.try("status", "--json")
		return out != "" && strings.Contains(out, code) == listed
	})
}

// The manual's advice for Go modules. It lists the module, since compiling with an empty cache is slow.
func TestFiles_GoModule(t *testing.T) {
	testenv.Programs(t, "go")
	t.Parallel()
	u := newFileUser(t, startCluster(t, 1, 1))
	u.sh(true, `echo module example >go.mod; cp "$(go env GOROOT)/bin/go" .`)

	out := u.sh(true, "meros run --in . --mem 256 -e TMPDIR=/tmp -e GOROOT=/usr -e GOPROXY=off -- ./go list -m")
	require.Contains(t, out, "example\n")
}

func TestFiles(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c := startCluster(t, 1, 1)
	u, store := newFileUser(t, c), filepath.Join(c.dir, "master-1", "files")
	prints := func(line, want string) { t.Helper(); require.Contains(t, u.sh(true, line), want) }
	refuses := func(line, want string) { t.Helper(); require.Contains(t, u.sh(false, line), want) }

	t.Log("the manual")
	u.sh(true, `printf 'b\na\n' >data.csv; mkdir -p src/empty; echo 'sort data.csv >clean.csv' >src/clean.sh; chmod 750 src/clean.sh`)
	var said string
	for _, line := range commandsOf(t, "docs/files.md") {
		said += u.sh(true, line)
	}
	require.Contains(t, said, "uploading 2 files")
	require.Equal(t, "2\n", u.sh(true, "cat results/counts/lines.txt"))
	said = u.sh(true, "meros run --in src -- sh -c 'rmdir src/empty && stat -c %a src/clean.sh' >mode")
	require.NotContains(t, said, "uploading", "nothing is uploaded again")
	require.Equal(t, "750\n", u.sh(true, "cat mode"))

	t.Log("the console")
	get := func(path string) string {
		resp, err := http.Get("http://" + c.seeds + "/ui/" + path)
		require.NoError(t, err)
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		return string(body)
	}
	var link []string
	testenv.Eventually(t, "the page links to the output", func() bool {
		link = regexp.MustCompile(`href="(download\?[^"]*lines.txt[^"]*)"`).FindStringSubmatch(get("batchjob?id=count&framework=" + u.batchJob("count").Framework))
		return link != nil
	})
	require.Equal(t, "2\n", get(html.UnescapeString(link[1])))

	t.Log("fetch overwrites nothing")
	prints("meros fetch count results", "up to date")
	refuses("echo mine >results/counts/lines.txt; meros fetch count results", "--overwrite")
	prints("cat results/counts/lines.txt; meros fetch count results --overwrite 2>/dev/null; cat results/counts/lines.txt", "mine\n2\n")
	refuses("mkdir linked elsewhere; ln -s ../elsewhere linked/counts; meros fetch count linked --overwrite", "nothing was written")

	t.Log("arrays")
	u.sh(true, `meros submit --id parts --array 1-2 --out part --store-logs -- sh -c 'echo $MEROS_ARRAY_INDEX | tee part'
		meros submit --id all --in batch:parts --out all --wait -- sh -c 'cat */part >all'; meros fetch all; meros fetch parts parts`)
	require.Equal(t, "1\n2\n2\n", u.sh(true, "cat all parts/2/part"))

	refuses("meros submit --id some --array 1-2 --out o --wait -- sh -c 'echo x >o; test $MEROS_ARRAY_INDEX = 1'", "")
	refuses("meros fetch some some", "only 1 of the 2 members")
	require.Equal(t, "x\n", u.sh(true, "cat some/1/o"))

	t.Log("bad input")
	refuses("echo 1 >v; meros submit --id twice --in v -- true; echo 2 >v; meros submit --id twice --in v -- true", "content of its --in files")
	refuses("mkdir other; echo x >other/data.csv; meros submit --in data.csv --in other/data.csv -- true", "two inputs have this name")
	refuses("ln -s ../data.csv other/up; meros submit --in other -- true", "outside the directory")
	refuses("meros submit --out ../x -- true", "inside the sandbox")
	refuses("meros submit --in batch:none -- true", "no job has this ID")
	refuses("meros submit --wait --in batch:all --in all -- true", `"all": two inputs have this name`)
	refuses("meros submit --id absent --wait --out 'no*' -- true", `the output "no*" is missing`)
	require.EqualValues(t, "output", u.batchJob("absent").Reason)
	refuses("meros submit --wait --out l -- ln -s ../x l", "outside the directory")
	refuses("meros submit --wait --out p -- mkfifo p", "not a regular file")

	t.Log("a damaged file is named, and repaired by the next upload")
	u.sh(true, "echo good >f; meros submit --id damaged --cpus 64 --in f -- true")
	stored, _ := filepath.Glob(fmt.Sprintf("%s/*/*/%x", store, sha256.Sum256([]byte("good\n"))))
	require.Len(t, stored, 1)
	require.NoError(t, os.WriteFile(stored[0], []byte("evil\n"), 0o600))
	refuses("meros submit --wait --in f -- true", `input "f": it is damaged`)
	prints("meros run --in f -- cat f", "good")

	t.Log("a job waits for the store, also across a restart of its slave")
	gate := filepath.Join(openFolder(t), "gate")
	u.sh(true, `meros submit --id patient --out o -- sh -c 'echo up; until [ -e `+gate+` ]; do sleep 0.1; done; echo late >o; echo done'`)
	u.awaitOutput("patient", "up\n")
	require.NoError(t, os.Rename(store, store+".away"))
	require.NoError(t, os.WriteFile(gate, nil, 0o644))
	u.awaitProblem("files-unavailable", true)
	c.slaves[0].kill()
	c.slaves[0].start()
	require.NoError(t, os.Rename(store+".away", store))
	prints("meros batch wait patient; meros fetch patient; cat o", "late")
	require.Equal(t, 1, u.batchRuns("patient"))

	t.Log("records pin files")
	prints("meros batch forget patient; meros files collect --unused-for 0s; meros fetch clean pinned; cat pinned/clean.csv", "a\nb\n")
	stored, _ = filepath.Glob(fmt.Sprintf("%s/*/*/%x", store, sha256.Sum256([]byte("late\n"))))
	require.Empty(t, stored)

	t.Log("a move, and logs without the slave")
	refuses("meros submit --id failed --store-logs --wait -- sh -c 'echo 1 >&2; echo 2 >&2; exit 3'", "")
	c.slaves[0].kill()
	master, shared := c.masters[c.seeds], filepath.Join(c.dir, "shared")
	master.kill()
	master.args = append(master.args, "--files", shared, "--files-limit", "1")
	master.start()
	u.awaitProblem("files-stranded", true)
	refuses("meros files move "+store+" "+store+"/.", "the same store")
	prints("meros files move --json "+store+" "+shared, `"files": `)
	u.awaitProblem("files-stranded", false)
	require.Equal(t, "2\n", u.sh(true, "meros logs count"))
	require.Equal(t, "2\n", u.sh(true, "meros logs failed --stderr --tail 1"))
	require.Equal(t, "parts_1 | 1\nparts_2 | 2\n", u.sh(true, "meros logs parts"))
	refuses("head -c 2000000 /dev/zero >big; meros submit --in big -- true", "the file store is full")
	u.awaitProblem("files-full", true)
}

func TestFiles_SeveralMasters(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c := startCluster(t, 3, 1)
	u := newFileUser(t, c)
	u.sh(true, "echo 1 >f; meros submit --id a --in f --out g -- cp f g")
	c.masters[c.leader()].kill()
	require.Contains(t, u.sh(true, "meros submit --id b --in batch:a --out g --wait -- sh -c 'echo 2 >>g'; meros fetch b; cat g"), "1\n2\n")

	t.Log("a move to a shared store")
	shared, source := filepath.Join(c.dir, "shared"), c.masters[c.leader()]
	for _, m := range c.masters {
		m.kill()
	}
	for _, m := range c.masters {
		m.args = append(m.args, "--files", shared)
		m.start()
	}
	u.awaitProblem("files-stranded", true)
	u.sh(true, "meros files move "+filepath.Join(source.args[slices.Index(source.args, "--work-dir")+1], "files")+" "+shared)
	u.awaitProblem("files-stranded", false)
	c.masters[c.leader()].kill()
	require.Contains(t, u.sh(true, "meros submit --id c --in batch:b --out g --wait -- sh -c 'echo 3 >>g'; meros fetch c later; cat later/g"), "1\n2\n3\n")
}
