//go:build integration

package command

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/launcherapi"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/client"
)

// Two tenants use Slurm's commands over TLS. Their jobs run as nobody, who cannot read their contexts.
func TestSlurm_TenantsOverTLS(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	c, master := initCluster(t)
	c.login()
	slave := c.printed[2] + " --isolation process" // so that tasks share the test's directory
	for host, ports := range map[string]string{"s1": "29701-29709", "s2": "29711-29719"} {
		c.printed[2] = slave + " --hostname " + host + " --resources file://" + writeTempFile(t, "cpus:2;mem:1024;ports:["+ports+"]")
		c.join("slave")
	}
	bin, home := t.TempDir(), openFolder(t)
	require.NoError(t, os.Chmod(home, 0o777))
	c.admin.must("slurm", "install", bin)
	ann, bob := newUser(t), newUser(t)
	for name, u := range map[string]cliUser{"team-a": ann, "team-b": bob} {
		u.must(splitWords(t, regexp.MustCompile(`(?m)^  meros .*`).FindString(c.admin.must("tenant", "add", name, "--user", "nobody", "--share-user")))[1:]...)
	}
	sh := func(u cliUser, line string) string {
		ctx, cancel := context.WithTimeout(t.Context(), 2*testenv.Timeout)
		defer cancel()
		cmd := exec.CommandContext(ctx, "sh", "-c", "umask 0; "+line)
		cmd.Dir, cmd.Env = home, slices.Concat(u.env, []string{"PATH=" + bin + ":/usr/bin:/bin", "WORD=sesame"})
		out, _ := cmd.CombinedOutput()
		return string(out)
	}
	// run returns what a script has printed, and the exit status of sbatch.
	run := func(options, script string) string {
		path := writeTempFile(t, "#!/bin/sh\n#SBATCH "+options+"\n"+script)
		return sh(ann, "sbatch -Q -W -o out "+path+"; status=$?; cat out; rm out; echo $status")
	}
	testenv.Eventually(t, "both slaves have joined", func() bool { return sh(ann, "sinfo -h -o %N") == "s[1-2]\n" })

	assert.Equal(t, "sesame nobody "+home+"\n3\n", run("", "echo $WORD $(id -un) $PWD; exit 3"))
	assert.Equal(t, "once\n0: s2 in\n1: s2 in\n2: s1 in\n2\n0\n", run("-n 3 -w s2,s1", `echo once
echo in | srun -l sh -c 'echo $SLURMD_NODENAME $(cat)' | sort
srun sh -c 'exit $SLURM_PROCID' 2>/dev/null; echo $?`))
	assert.Equal(t, "29500\n29500\n29500\n0\n", run("-N 2 --export=ALL,PORT=29500", "echo $PORT; srun printenv PORT"))
	assert.Equal(t, "step\nscript\n0\n", run("", `trap 'echo script; exit 0' USR1
srun sh -c 'trap "echo step; exit 0" USR1; scancel -s USR1 $SLURM_JOB_ID; sleep 600 & wait'
scancel -b -s USR1 $SLURM_JOB_ID; sleep 600 & wait`))
	assert.Regexp(t, `^RUNNING\n.*CANCELLED.*\n(.*batch show.*\n)?again\n0\n$`, run("--open-mode=append", `[ "$SLURM_RESTART_COUNT" ] && exec echo again
squeue -h -j $SLURM_JOB_ID -o %T; scontrol requeue $SLURM_JOB_ID; exec sleep 600`))
	assert.Equal(t, "1\n", run("", "srun --export=NONE true && kill -USR2 $$"))
	assert.Equal(t, "FAILED|3:0\nCOMPLETED|0:0\nCOMPLETED|0:0\nCOMPLETED|0:0\nCOMPLETED|0:0\nFAILED|0:12\n", sh(ann, "sacct -nP -o state,exitcode"))
	assert.Contains(t, sh(ann, "sbatch -W -D /nonexistent --wrap true"), "needs a shared file system")

	// The task's handler has a child, which a second SIGTERM would end.
	sh(ann, `sbatch -J saves -N2 -o saved --wrap 'srun sh -c "trap \"sleep 0.3 && echo saved; exit 0\" TERM; echo ready; sleep 600 & wait"'`)
	testenv.Eventually(t, "the tasks are ready", func() bool { return sh(ann, "grep -c ready saved") == "2\n" })
	assert.Empty(t, sh(ann, "scancel -n saves"))
	testenv.Eventually(t, "the job has ended", func() bool { return sh(ann, "squeue -h") == "" })
	assert.Equal(t, "2\n", sh(ann, "grep -c ^saved saved"))

	out := sh(ann, `sbatch -J held -o own --wrap 'cat $MEROS_SLURM_JOB; sleep 600'`)
	require.Contains(t, out, "the job runs as nobody, not as root")
	number := regexp.MustCompile(`job (\d+)`).FindStringSubmatch(out)[1]
	var own struct{ Token, Key, CA string }
	testenv.Eventually(t, "the job has printed its token", func() bool {
		content, _ := os.ReadFile(filepath.Join(home, "own"))
		return json.Unmarshal(content, &own) == nil
	})
	assert.Empty(t, sh(bob, "squeue -h; sacct -na; scancel "+number+"; scancel -u root"))
	assert.Equal(t, number+" held R\n", sh(ann, "squeue -h -o '%i %j %t'"))
	assert.Regexp(t, `held +running .* `+number+` `, c.admin.must("batch"))
	shown := sh(ann, "scontrol show job "+number) + c.admin.must("batch", "show", number, "--json") + c.admin.must("tasks", "--json")
	assert.NotContains(t, shown, "sesame")
	require.NoError(t, filepath.WalkDir(c.dir, func(path string, entry os.DirEntry, _ error) error {
		if entry != nil && entry.Type().IsRegular() && strings.Contains(path, "/tasks/") {
			content, _ := os.ReadFile(path)
			assert.NotContains(t, string(content), own.Key, path)
		}
		return nil
	}))

	pool := x509.NewCertPool()
	require.True(t, pool.AppendCertsFromPEM([]byte(own.CA)))
	anonymous, err := client.New(client.Config{Masters: []string{master}, TLS: &tls.Config{RootCAs: pool}})
	require.NoError(t, err)
	defer anonymous.Close()
	ask := func(path, token string, attempt int, action launcherapi.OwnAction) error {
		return anonymous.Do(t.Context(), http.MethodPost, "/service/meros-batch"+path, launcherapi.OwnRequest{Token: token, Attempt: attempt, Action: action}, nil)
	}
	attempt := ann.batchJob(number).Attempts
	require.NoError(t, ask(launcherapi.OwnPath, own.Token, attempt, launcherapi.OwnView))
	assert.ErrorContains(t, ask(launcherapi.OwnPath, own.Token, attempt, "cancel"), "must be view, signal or requeue")
	assert.ErrorContains(t, ask(launcherapi.OwnPath, own.Token+"0", attempt, launcherapi.OwnView), "the token is not")
	assert.ErrorContains(t, ask(launcherapi.OwnPath, own.Token, attempt-1, launcherapi.OwnRequeue), "the token is not")
	assert.Error(t, ask(launcherapi.OwnPath+"/../cancel", own.Token, attempt, launcherapi.OwnView))
	assert.Equal(t, "R\n", sh(ann, "squeue -h -o %t"))

	assert.Empty(t, sh(ann, "scancel "+number))
	testenv.Eventually(t, "the job is cancelled", func() bool { return sh(ann, "sacct -nP -o state -j "+number) == "CANCELLED\n" })
	assert.ErrorContains(t, ask(launcherapi.OwnPath, own.Token, attempt, launcherapi.OwnView), "the token is not")

	array := strings.TrimSpace(sh(ann, "sbatch --parsable -H -J chain -d singleton -N2 -a 1-2 -o member%a "+
		"--wrap 'srun printenv SLURM_ARRAY_TASK_ID' 2>/dev/null"))
	assert.Empty(t, sh(bob, "squeue -h; scancel "+array+" "+array+"_1"))
	assert.Equal(t, "unhindered\n", sh(bob, "sbatch -Q -W -J chain -d singleton -o other --wrap 'echo unhindered'; cat other"))
	assert.Empty(t, sh(ann, "scontrol release "+array))
	assert.Equal(t, "1\n1\n2\n2\n0\n", run("-J chain -d singleton -N2", "cat member1 member2"))
	assert.Contains(t, sh(ann, "sbatch -H -N2 -a 1-200000 --wrap true"), "too many jobs of yours", "each node counts")

	// The agent asks for the cause only briefly, so a busy machine may need a second try.
	testenv.Eventually(t, "a job's output names the cause", func() bool {
		return strings.Contains(run("--open-mode=append", `[ "$SLURM_RESTART_COUNT" ] || { scontrol requeue $SLURM_JOB_ID; exec sleep 600; }`), "DUE TO JOB REQUEUE")
	})
}

// Only s1 gives tasks a /tmp of their own. Each node has its own default, unless the script has chosen.
func TestSlurm_TemporaryDirectoryIsPrivate(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	c, _ := initCluster(t)
	c.login()
	dir, err := os.MkdirTemp("/var/tmp", "meros") // tasks share the temporary directory that has the work directory
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	require.NoError(t, os.Chmod(dir, 0o777|os.ModeSticky))
	c.dir = dir
	slave := c.printed[2]
	for flags, ports := range map[string]string{"s1": "29721-29729", "s2 --shared-tmp": "29731-29739"} {
		c.printed[2] = slave + " --hostname " + flags + " --resources file://" + writeTempFile(t, "cpus:2;mem:1024;ports:["+ports+"]")
		c.join("slave")
	}
	bin := t.TempDir()
	c.admin.must("slurm", "install", bin)
	sh := func(line string) string {
		ctx, cancel := context.WithTimeout(t.Context(), 2*testenv.Timeout)
		defer cancel()
		cmd := exec.CommandContext(ctx, "sh", "-c", line)
		cmd.Dir, cmd.Env = dir, slices.Concat(c.admin.env, []string{"PATH=" + bin + ":/usr/bin:/bin"})
		out, _ := cmd.CombinedOutput()
		return string(out)
	}
	testenv.Eventually(t, "both slaves have joined", func() bool { return sh("sinfo -h -o %N") == "s[1-2]\n" })
	script := writeTempFile(t, `#!/bin/sh
srun sh -c 'echo $SLURMD_NODENAME $TMPDIR | sed "s|$MESOS_SANDBOX|sandbox|"' | sort
TMPDIR=/chosen srun printenv TMPDIR`)
	for _, hosts := range []string{"s1,s2", "s2,s1"} {
		assert.Equal(t, "s1 /tmp\ns2 sandbox\n/chosen\n/chosen\n", sh("sbatch -Q -W -o out -w "+hosts+" "+script+"; cat out"), hosts)
	}
}
