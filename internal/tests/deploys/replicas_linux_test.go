//go:build integration

package deploys

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/testutil/ports"
	"github.com/meros-project/meros/internal/testutil/proc"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/workflows"
)

const (
	moduleRoot     = "../../.."
	servicePackage = "./internal/tests/deploys/service"
	release6       = "04bd9242"
)

// A site is three replicas of the service, with their builds and their ledger in one directory.
type site struct {
	t        *testing.T
	dir      string
	replicas [3]replica
	jobs     *jobclient.Client // of the first replica
}

type replica struct {
	address, api, dir string
	process           *proc.Process
}

func newSite(t *testing.T) *site {
	s := &site{t: t, dir: testenv.WorkDir(t)}
	require.NoError(t, os.Mkdir(s.ledgerDir(), 0o777))
	require.NoError(t, os.Chmod(s.ledgerDir(), 0o777)) // functions may run as another user
	for i := range s.replicas {
		s.replicas[i] = replica{address: s.freeAddress(), api: s.freeAddress(), dir: filepath.Join(s.dir, fmt.Sprint(i))}
	}
	s.jobs = jobclient.New(s.replicas[0].request)
	t.Cleanup(s.close)
	return s
}

func (s *site) ledgerDir() string { return filepath.Join(s.dir, "ledger") }

func (s *site) freeAddress() string {
	p, err := ports.Keep()
	require.NoError(s.t, err)
	s.t.Cleanup(p.Free)
	return p.Address()
}

// close also ends the supervisors and workers, which outlive a node.
func (s *site) close() {
	testenv.Eventually(s.t, "the site's processes have ended", func() bool {
		pids := proc.Where(func(dir string) bool {
			program, _ := os.Readlink(filepath.Join(dir, "exe"))
			return strings.HasPrefix(program, s.dir+"/")
		})
		for _, pid := range pids {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
		return len(pids) == 0
	})
	if s.t.Failed() {
		for _, r := range s.replicas {
			s.t.Logf("log of %s:\n%s", r.address, proc.Tail(r.log(), 4000))
		}
	}
}

func (s *site) run(dir, program string, args ...string) {
	cmd := exec.CommandContext(s.t.Context(), program, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	require.NoError(s.t, err, "%s", out)
}

// checkOut returns the tree of a release, with the service added.
func (s *site) checkOut(commit string) string {
	tree := s.t.TempDir()
	s.run(moduleRoot, "sh", "-c", `git archive "$1" | tar -x -C "$2" && cp -r --parents "$3" internal/testutil/workflows "$2"`,
		"sh", commit, tree, servicePackage)
	return tree
}

func (s *site) build(name, tree string, code workflows.Code) string {
	source, err := json.Marshal(code)
	require.NoError(s.t, err)
	program := filepath.Join(s.dir, name)
	s.run(tree, "go", "build", "-o", program, fmt.Sprintf("-ldflags=-w -X main.source=%x -X main.ledger=%s", source, s.ledgerDir()), servicePackage)
	return program
}

// deploy restarts some replicas together, and waits until they serve requests.
func (s *site) deploy(program string, which ...int) {
	all := s.replicas[0].address + "," + s.replicas[1].address + "," + s.replicas[2].address
	for _, i := range which {
		r := &s.replicas[i]
		if r.process != nil {
			require.NoError(s.t, r.process.Signal(syscall.SIGTERM))
			require.NoError(s.t, r.process.AwaitExit(testenv.Timeout))
		}
		cmd := exec.Command(program, "-dir", r.dir, "-self", r.address, "-replicas", all, "-api", r.api)
		cmd.Env = append(os.Environ(), testenv.ParentEnv())
		var err error
		r.process, err = proc.Start(cmd, r.log())
		require.NoError(s.t, err)
	}
	for _, i := range which {
		testenv.Eventually(s.t, "the replica serves requests", func() bool {
			return s.replicas[i].request(s.t.Context(), http.MethodGet, "/v1/counts", nil, nil) == nil
		})
	}
}

func (s *site) rollOut(program string) {
	for i := range s.replicas {
		s.deploy(program, i)
	}
}

func (r *replica) log() string { return r.dir + ".log" }

// request is a jobclient.Transport.
func (r *replica) request(ctx context.Context, method, path string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://"+r.api+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Close = true // the replica may be restarted before the next one
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	switch {
	case resp.StatusCode != http.StatusOK:
		return fmt.Errorf("%s %s: %s", method, path, answer)
	case err != nil || out == nil:
		return err
	}
	return json.Unmarshal(answer, out)
}
