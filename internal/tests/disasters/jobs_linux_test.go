//go:build integration

package disasters

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	secretValue = "open-sesame"
	fileContent = "kept in the file store"
	fileJob     = "original-with-file"
)

// jobs are the batch jobs of all sites. An ID begins with the name of the site that it was given to.
type jobs struct {
	w    *world
	runs string // a file in which each run notes its job and its sandbox

	mu        sync.Mutex
	count     int
	confirmed []string // by the original, and not rolled back by a restore
	settled   int      // how many of them every master had when the cluster last settled

	inCopy []string // what the copy's backup had to contain
	// lastBeforeCopy is the number of the newest job that the copy can have from its backup.
	lastBeforeCopy int

	probeFlags []string // for the job that a site must run to settle

	stop func() // ends the load; nil while there is none
}

func (j *jobs) open(w *world) {
	j.w = w
	j.runs = w.sharedFile("runs")
	value := w.newPath("value")
	w.write(value, secretValue)
	w.original.insist("secret", "set", "word", "--file", value)
	w.original.insist("submit", "--id", fileJob, "--cpus", "0.1", "--mem", "16", "--out", "result", "--", "sh", "-c", "echo "+fileContent+" >result")
	w.original.insist("batch", "wait", fileJob)
}

// next returns a new job's ID, and the command that submits it. The job needs the stored secret.
func (j *jobs) next(s *site, flags ...string) (id string, command []string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.count++
	id = fmt.Sprintf("%s-%d", s.name, j.count)
	script := fmt.Sprintf(`test "$WORD" = %s && echo %s "$PWD" >>%s`, secretValue, id, j.runs)
	command = []string{"submit", "--id", id, "--cpus", "0.1", "--mem", "16", "--secret", "word,env=WORD"}
	return id, slices.Concat(command, flags, []string{"--", "sh", "-c", script})
}

func (j *jobs) confirm(id string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.confirmed = append(j.confirmed, id)
}

func (j *jobs) confirmedSoFar() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.confirmed)
}

// resume submits a job to the original every 2 s, until pause.
func (j *jobs) resume() {
	if j.stop != nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	var load sync.WaitGroup
	j.stop = func() {
		cancel()
		load.Wait()
	}
	load.Go(func() {
		for ctx.Err() == nil {
			id, command := j.next(j.w.original)
			if j.w.execute(ctx, j.w.original.config, command...).ok() {
				j.confirm(id)
			}
			select {
			case <-ctx.Done():
			case <-time.After(2 * time.Second):
			}
		}
	})
}

func (j *jobs) pause() {
	if j.stop != nil {
		j.stop()
		j.stop = nil
	}
}

// rollBack and forgetLatest need a paused load.
func (j *jobs) rollBack(to []string) {
	j.confirmed = slices.Clone(to)
	j.settled = len(to)
}

func (j *jobs) forgetLatest() { j.confirmed = j.confirmed[:j.settled] }

func (j *jobs) copied(confirmed []string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.inCopy = confirmed
	j.lastBeforeCopy = j.count
}

// checkBelongs fails if a site has a job that was given to another one.
func (j *jobs) checkBelongs(id, site, what string) {
	owner, rest, _ := strings.Cut(id, "-")
	var number int
	_, _ = fmt.Sscan(rest, &number) // the job with the file and those of workloads have none
	isFromBackup := owner == j.w.original.name && number <= j.lastBeforeCopy
	if owner != site && !isFromBackup {
		fail(ruleCrossed, "%s %s the job %s", site, what, id)
	}
}

// ran returns the jobs that have run, and checks where they did.
func (j *jobs) ran() (ids []string) {
	text, err := os.ReadFile(j.runs)
	check(err)
	for line := range strings.Lines(string(text)) {
		if !strings.HasSuffix(line, "\n") {
			break
		}
		id, sandbox, _ := strings.Cut(line, " ")
		site, _, _ := strings.Cut(strings.TrimPrefix(sandbox, j.w.dir+"/"), "-")
		j.checkBelongs(id, site, "has run")
		ids = append(ids, id)
	}
	return ids
}

// checkKept looks for everything that the site has confirmed.
func (j *jobs) checkKept(s *site) *failure {
	expected := j.confirmedSoFar()
	if s != j.w.original {
		expected = j.inCopy
	}
	var rows []struct{ ID string }
	if f := s.read(&rows, "batch", "list", "--limit", "0"); f != nil {
		return f
	}
	listed := map[string]bool{}
	for _, row := range rows {
		j.checkBelongs(row.ID, s.name, "lists")
		listed[row.ID] = true
	}
	if lost := filter(expected, func(id string) bool { return !listed[id] }); len(lost) > 0 {
		fail(ruleLost, "%s lacks the jobs %v", s.name, lost)
	}
	return j.checkFile(s)
}

func (j *jobs) checkFile(s *site) *failure {
	if s.fromSnapshot {
		return nil
	}
	dir := filepath.Join(j.w.dir, "fetched")
	check(os.RemoveAll(dir))
	a := s.ask("fetch", fileJob, dir)
	if content, _ := os.ReadFile(filepath.Join(dir, "result")); strings.TrimSpace(string(content)) != fileContent {
		return unmet(ruleLost, "%s lacks the output of a job: %v", s.name, a)
	}
	return nil
}
