//go:build integration

package command

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// Each job prints 1 and is requeued. Its second attempt prints 2.
func TestOutputFile_HasTheLastAttempt(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	u, shared := newFileUser(t, startCluster(t, 1, 1)), openFolder(t)
	u.must("slurm", "install", shared+"/bin")
	const script = `'echo $MEROS_ATTEMPT; test $MEROS_ATTEMPT = 2 || exec sleep 1000'`
	const submit, sbatch = "meros submit --cpus 0.1 --mem 32 ", "umask 0; bin/sbatch --parsable --mem 64 "
	file := func(name string) string {
		text, _ := os.ReadFile(filepath.Join(shared, name))
		return strings.Join(strings.Fields(cancelNotice.ReplaceAllString(string(text), "")), " ")
	}

	for name, c := range map[string]struct{ line, want, hidden string }{
		"plain":    {submit + "--stdout plain -- sh -c " + script, "2", "1"},
		"alias":    {submit + "--chdir . --stdout alias --stderr ./alias -- sh -c " + script, "2", "1"},
		"appends":  {submit + "--stdout appends --append -- sh -c " + script, "1 2", ""},
		"batch":    {sbatch + "-o batch --wrap " + script, "2", "1"},
		"step":     {sbatch + `-o /dev/null --wrap 'srun -o step sh -c "echo $MEROS_ATTEMPT"; test $MEROS_ATTEMPT = 2 || exec sleep 1000'`, "2", "1"},
		"submitit": {sbatch + `--open-mode=append --wrap 'srun -o submitit sh -c "echo $MEROS_ATTEMPT"; test $MEROS_ATTEMPT = 2 || exec sleep 1000'`, "1 2", ""},
	} {
		id := strings.TrimSpace(u.sh(true, "cd "+shared+"; "+c.line+" 2>/dev/null"))
		testenv.Eventually(t, name+" has begun", func() bool { return file(name) == "1" })
		u.must("batch", "requeue", id)
		u.must("batch", "wait", id)
		assert.Equal(t, []string{c.want, c.hidden}, []string{file(name), file("." + name + ".1")}, name)
		assert.NoFileExists(t, filepath.Join(shared, "."+name+".2"))
	}
}

var cancelNotice = regexp.MustCompile(`.*(CANCELLED|batch show).*`)

func TestOutputFile_InAPrivateDirectoryFailsTheJob(t *testing.T) {
	testenv.Root(t)
	if strings.HasPrefix(os.TempDir(), "/var/tmp") {
		t.Skip("a slave shares the directory that has its work directory")
	}
	t.Parallel()
	u, shared := newFileUser(t, startCluster(t, 1, 1)), openFolder(t)
	u.must("slurm", "install", shared+"/bin")
	ran := filepath.Join(shared, "ran")

	for _, path := range []string{"/var/tmp/x", "/dev/shm/x"} {
		assert.Contains(t, u.sh(false, "meros submit --wait --stdout "+path+" -- touch "+ran), "private /tmp, /var/tmp or /dev/shm")
		id := strings.Fields(u.sh(false, "cd "+shared+"; bin/sbatch --parsable -W --mem 64 -o "+path+" --wrap 'touch ran' 2>/dev/null"))[0]
		assert.Contains(t, u.must("logs", id, "--stderr"), path+" would be lost")
	}
	assert.NoFileExists(t, ran)
}
