package slurm

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/offer"
)

func TestOptions_AreReadAsByGetopt(t *testing.T) {
	given, rest, err := sbatchOptions.parse(strings.Fields("-Hn1 --job x --MEM=2g -c 3 --exclusive --nice=5 -- -x job.sh"), false)
	require.NoError(t, err)
	assert.Equal(t, options{"hold": {""}, "ntasks": {"1"}, "job-name": {"x"}, "mem": {"2g"}, "cpus-per-task": {"3"}, "exclusive": {""}, "nice": {"5"}}, given)
	assert.Equal(t, []string{"-x", "job.sh"}, rest)

	_, rest, err = sbatchOptions.parse(strings.Fields("job.sh --bogus"), false)
	require.NoError(t, err)
	assert.Equal(t, []string{"job.sh", "--bogus"}, rest)

	given, rest, err = scancelOptions.parse(strings.Fields("7 --signal USR2 8"), true)
	require.NoError(t, err)
	assert.Equal(t, []any{"USR2", []string{"7", "8"}}, []any{given.last("signal"), rest})

	given, _, err = squeueOptions.parse(strings.Fields("--Format a --form b --job 1 -j2,3_[4,5]"), true)
	require.NoError(t, err)
	assert.Equal(t, []any{"a", "b", []string{"1", "2", "3_[4,5]"}}, []any{given.last("Format"), given.last("format"), given.list("jobs")})

	for line, want := range map[string]string{"--bogus": "unrecognized", "-Z": "unrecognized", "--=x": "unrecognized", "--me": "ambiguous",
		"--reservation r": "--reservation is not supported", "-Lx": "--licenses is not supported", "--hold=1": "takes no value", "-J": "needs a value"} {
		_, _, err := sbatchOptions.parse(strings.Fields(line), false)
		assert.ErrorContains(t, err, want, line)
	}
}

func TestOptions_NoNameIsTakenTwice(t *testing.T) {
	require.Len(t, commands, len(names))
	for _, name := range names {
		seen := map[string]bool{}
		for _, o := range commands[name].options {
			for _, word := range append([]string{o.short}, o.names...) {
				assert.False(t, word != "" && seen[word], "%s has %q twice", name, word)
				seen[word] = true
			}
		}
	}
}

func TestScript_DirectivesEndAtTheFirstCommand(t *testing.T) {
	text, given, err := parseScript(strings.NewReader("\ufeff#!/bin/bash -l\r\n\r\n#SBATCH -J 'a b' -c 2 # --hold\r\n##SBATCH -n 9\r\n  #SBATCH -N 9\r\n" +
		"#SBATCH --comment=\"x#y\"\\ z\t--mem 1G#2G\r\n# note\r\necho\r\n#SBATCH -t 5\r\n"))
	require.NoError(t, err)
	assert.Equal(t, options{"job-name": {"a b"}, "cpus-per-task": {"2"}, "comment": {"x#y z"}, "mem": {"1G"}}, given)
	assert.Equal(t, []string{"/bin/bash", "-l"}, jobclient.Interpreter(text))
	assert.NotContains(t, text, "\r")

	for script, want := range map[string]string{"": "empty", "echo": "#!", "#!\n": "#!", "#!/bin/sh\n\x00": "not text", "#!/bin/sh\n#SBATCH -J 'a": "line 2",
		"#!/bin/sh\n#SBATCH -J a b": `"b" is not an option`, "#!/bin/sh\n#SBATCH hetjob": "hetjob", "#!/bin/sh" + strings.Repeat("\n", jobclient.MaxScript): "too large"} {
		_, _, err := parseScript(strings.NewReader(script))
		assert.ErrorContains(t, err, want)
	}
}

func TestScript_TooLargeAdvisesSnakemakeUsers(t *testing.T) {
	padding := strings.Repeat("x", jobclient.MaxScript)
	_, _, err := parseScript(strings.NewReader("#!/bin/sh\npython -m snakemake " + padding))
	assert.ErrorContains(t, err, "allowed: 100 KiB")
	assert.ErrorContains(t, err, "lower --slurm-array-limit")
}

func TestValues_Limits(t *testing.T) {
	for text, want := range map[string]string{"90": "1:30:00", "0:05": "1:00", "0:600": "10:00", "2:00:00": "2:00:00", "1-2": "1-02:00:00",
		"1-2:3": "1-02:03:00", "0-20:0:0": "20:00:00", "1000:00:00": "41-16:00:00", "Unlimited": "0:00", "0": "0:00"} {
		d, err := parseLimit(text)
		require.NoError(t, err, text)
		assert.Equal(t, want, shortTime(d), text)
	}
	for _, text := range []string{"", "2h", "1:2:3:4", "-5", "99999999:0:0"} {
		_, err := parseLimit(text)
		assert.Error(t, err, text)
	}
	assert.Equal(t, []string{"0:07", "00:00:07"}, []string{shortTime(7 * time.Second), longTime(7 * time.Second)})
}

func TestValues_Sizes(t *testing.T) {
	for text, want := range map[string]string{"800": "800M", "573M": "573M", "2g": "2G", "8gb": "8G", "307MB": "307M", "1k": "1M", "1024G": "1T", "0": "0M"} {
		mb, err := parseSize(text)
		require.NoError(t, err, text)
		assert.Equal(t, want, sizeText(mb), text)
	}
	for _, text := range []string{"", "1.5G", "-1", "1X", "999999999T"} {
		_, err := parseSize(text)
		assert.Error(t, err, text)
	}
}

func TestValues_Dates(t *testing.T) {
	now := time.Date(2026, 3, 1, 9, 30, 0, 0, time.Local)
	for text, want := range map[string]string{"now": "2026-03-01T09:30:00", "now+90": "2026-03-01T09:31:30", "NOW-1day": "2026-02-28T09:30:00",
		"tomorrow": "2026-03-02T00:00:00", "noon": "2026-03-01T12:00:00", "08:00": "2026-03-02T08:00:00", "1970-01-01": "1970-01-01T00:00:00",
		"2026-05-06T07:00": "2026-05-06T07:00:00"} {
		got, err := parseDate(text, now, true)
		require.NoError(t, err, text)
		assert.Equal(t, want, dateOr(got, ""), text)
	}
	_, err := parseDate("now+1fortnight", now, true)
	assert.Error(t, err)
}

func TestValues_Signals(t *testing.T) {
	for text, want := range map[string]offer.TimeWarning{
		"USR2@90":   {Signal: offer.Signal{Number: stepSignals + 12}, Before: 90 * time.Second},
		"b:sigusr1": {Signal: offer.Signal{Number: 10}, Before: time.Minute},
		"B:TERM@30": {Signal: offer.Signal{Number: scriptTerm}, Before: 30 * time.Second},
		"KILL@5":    {Signal: offer.Signal{Number: sigKill, All: true}, Before: 5 * time.Second},
	} {
		got, err := parseWarning(text)
		require.NoError(t, err, text)
		assert.Equal(t, want, *got, text)
	}
	for _, text := range []string{"", "X:USR1", "USR1@", "31", "USR1@65536"} {
		_, err := parseWarning(text)
		assert.Error(t, err, text)
	}
}

func TestValues_Dependencies(t *testing.T) {
	all, err := parseDependencies("5,afterok:1:2_3,afternotok:4")
	require.NoError(t, err)
	var got []string
	for _, d := range all {
		got = append(got, d.kind+" "+d.job.text)
	}
	assert.Equal(t, []string{"afterany 5", "afterok 1", "afterok 2_3", "afternotok 4"}, got)
	// A variable that is not set must not make a job start at once.
	for _, text := range []string{"singleton:1", "after:1", "aftercorr:1", "afterok:1?afterok:2", "afterok:", "afterok", "afterok:x"} {
		_, err := parseDependencies(text)
		assert.Error(t, err, text)
	}
}

func TestFileName_Patterns(t *testing.T) {
	v := variables{"SLURM_JOB_ID": "13", "SLURM_JOB_NAME": "nm", "SLURM_JOB_USER": "ann", "SLURMD_NODENAME": "s1.example.org"}
	assert.Equal(t, "13-13-13-4294967294-nm-0-s1-ann-0-batch-%-0013-%q", v.fileName("%j-%J-%A-%a-%x-%t-%N-%u-%n-%s-%%-%4j-%q"))
	assert.Equal(t, "%j", v.fileName(`\%j`))
	v["SLURM_STEP_ID"], v["SLURM_PROCID"], v["SLURM_ARRAY_JOB_ID"], v["SLURM_ARRAY_TASK_ID"] = "2", "5", "10", "3"
	assert.Equal(t, "13.2 05 slurm-10_3.out", v.fileName("%J %2t "+v.defaultOutput()))
}

func TestHosts_ExpandAndCompress(t *testing.T) {
	for text, want := range map[string]string{"a[01-03,7],b": "a01 a02 a03 a7 b", "s[2,1]": "s2 s1", "n[9-10]": "n9 n10", "x": "x"} {
		hosts, err := expandHosts(text)
		require.NoError(t, err, text)
		assert.Equal(t, strings.Fields(want), hosts)
		assert.Equal(t, text, compressHosts(hosts))
	}
	hosts, err := expandHosts("r[1-2]n[1-2].x")
	require.NoError(t, err)
	assert.Equal(t, strings.Fields("r1n1.x r1n2.x r2n1.x r2n2.x"), hosts)
	for _, text := range []string{"a[", "a]", "a[]", "a[2-1]", "a[x]", "a[1-999999]", "a[1-999][1-999]"} {
		_, err := expandHosts(text)
		assert.Error(t, err, text)
	}
}

func TestInstall_ReplacesOnlyItsOwnLinks(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "bin")
	target := func(name string) string {
		path, _ := os.Readlink(filepath.Join(dir, name))
		return path
	}
	require.NoError(t, install(dir, "/old/meros"))
	require.NoError(t, install(dir, "/new/meros"))
	require.NoError(t, install(dir, "/new/meros"))
	assert.Equal(t, "/new/meros", target("sacctmgr"))

	sinfo := filepath.Join(dir, "sinfo")
	require.NoError(t, os.Remove(sinfo))
	require.NoError(t, os.Symlink("/usr/bin/sinfo", sinfo))
	require.ErrorContains(t, install(dir, "/newer/meros"), "sinfo exists")
	require.NoError(t, os.Remove(sinfo))
	require.NoError(t, os.WriteFile(sinfo, nil, 0o600))
	require.ErrorContains(t, install(dir, "/newer/meros"), "sinfo exists")
	assert.Equal(t, "/new/meros", target("sbatch"))
}

func FuzzScript(f *testing.F) {
	f.Add("#!/bin/sh\n#SBATCH -J 'a b' -N2-3 -n5 --mem=1g -w a[1-2] -C x&y=1 --gres gpu:2 # c\n#SBATCH --exclusive -p gpu\ntrue")
	f.Fuzz(func(t *testing.T, content string) {
		text, given, err := parseScript(strings.NewReader(content))
		if err != nil {
			return
		}
		require.NotEmpty(t, jobclient.Interpreter(text))
		r := &reader{options: given}
		s := readShape(r)
		if l, err := s.arrange(testSlaves()); r.err == nil && err == nil {
			require.NotEmpty(t, l.members)
			require.NotContains(t, l.tasks, 0)
		}
	})
}

func FuzzOptions(f *testing.F) {
	f.Add("-nu\nann\n--job=1,2_[3-4]\n--\n-x")
	f.Fuzz(func(t *testing.T, lines string) {
		for _, cmd := range commands {
			given, _, _ := cmd.options.parse(strings.Split(lines, "\n"), !cmd.launches)
			for _, o := range cmd.options {
				require.False(t, o.use == refused && given.has(o.names[0]))
			}
		}
	})
}

func FuzzValues(f *testing.F) {
	for _, seed := range []string{"1-2:3:4", "20000000", "8gb", "now+1hour", "B:USR1@30", "afterok:1_[2-3]", "a[01-03,7],b", "%4j\\", "%.18i %#P|", "name:.5|,state", "state%-20"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if d, err := parseLimit(text); err == nil {
			again, err := parseLimit(longTime(d))
			require.NoError(t, err)
			require.Equal(t, d, again)
		}
		if mb, err := parseSize(text); err == nil && mb < 1e9 {
			again, _ := parseSize(sizeText(mb))
			require.Equal(t, mb, again)
		}
		if w, err := parseWarning(text); err == nil {
			require.NoError(t, w.Validate())
		}
		if hosts, err := expandHosts(text); err == nil {
			require.LessOrEqual(t, len(hosts), maxHosts)
			if again, err := expandHosts(compressHosts(hosts)); err == nil {
				require.Equal(t, hosts, again)
			}
		}
		_, _ = parseDate(text, time.Now(), true)
		_, _ = parseDependencies(text)
		_, _ = parseGRES(text)
		_, _ = parseGPUs(text)
		_, _ = parseTopology(text)
		_ = variables{}.exported(text).fileName(text)
		c, _ := testCall(nil)
		cells, _ := parsePercent(text, sinfoColumns)
		printTable(c, cells, groupsOf(testSlaves()))
		cells, _ = parseFields(text, sinfoColumns)
		printTable(c, cells, groupsOf(testSlaves()))
		fields, _ := parseReport(splitList(text), sacctmgrColumns)
		printReport(c, fields, []association{{account: text}})
	})
}

func TestScript_NamesANoBreakSpace(t *testing.T) {
	for _, rest := range []string{"\u00a0-n 2", " -n\u00a02", " -J a\u202f-n2", " --mem=1G\u00a0"} {
		_, _, err := parseScript(strings.NewReader("#!/bin/sh\n#SBATCH" + rest + "\n"))
		assert.ErrorContains(t, err, "line 2 of the script: has a no-break space", rest)
	}
	_, given, err := parseScript(strings.NewReader("#!/bin/sh\n#SBATCH -J 'a\u00a0b' # c\u00a0d\n"))
	require.NoError(t, err)
	assert.Equal(t, "a\u00a0b", given.last("job-name"))
}
