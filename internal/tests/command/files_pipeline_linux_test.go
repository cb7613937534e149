//go:build integration

package command

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestFiles_Pipelines(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	u := newFileUser(t, startCluster(t, 1, 1))
	prints := func(line, want string) { t.Helper(); require.Contains(t, u.sh(true, line), want) }
	refuses := func(line, want string) { t.Helper(); require.Contains(t, u.sh(false, line), want) }

	t.Log("new data never gets the old result")
	const first, second = " --id first --in data --out a -- cp data a", " --id second --in batch:first --out b --wait -- cp a b"
	u.sh(true, "echo one >data; meros submit"+first+"; meros submit"+second)
	number := u.batchJob("second").Number
	u.sh(true, "touch -d yesterday data; meros submit"+first+"; meros submit"+second)
	require.Equal(t, number, u.batchJob("second").Number, "times alone make no other job")
	u.sh(true, "echo two >data; meros batch forget first; meros submit --wait"+first)
	refuses("meros submit"+second, "--again")
	prints("echo three >data; meros submit --again"+first+"; meros submit --again"+second+"; meros fetch second; cat b", "three")
	u.sh(true, "meros submit --again --id held --hold --in data -- true; touch data; meros submit --id held --hold --in data -- true")
	refuses("meros submit --again --id held -- true", "has not ended")
	refuses("meros submit --again --id second --after typo -- true", "no job has this ID")
	u.sh(false, "meros submit --again --id second --after second -- true")
	prints("meros fetch second kept; cat kept/b", "three")
	refuses("meros submit --wait --in b --in batch:second -- true", "--in-exclude")

	t.Log("inputs and outputs keep their times")
	u.sh(true, "mkdir p; echo new >p/a.in; echo old >p/z.out; touch -d @1600000000.5 p/z.out")
	prints("meros run --in p -- sh -c 'test p/a.in -nt p/z.out && stat -c %.1Y p/z.out'", "1600000000.5")
	prints("meros submit --id times --wait --in p --out p -- true; meros fetch times times; stat -c %.1Y times/p/z.out", "1600000000.5")

	t.Log("** has any depth")
	u.sh(true, `meros submit --id deep --wait --out 'res/**/*.txt' -- sh -c 'mkdir -p res/a/b; touch res/0.txt res/a/1.txt res/a/b/2.txt res/x'
		meros fetch deep`)
	require.Equal(t, "res/0.txt\nres/a/1.txt\nres/a/b/2.txt\n", u.sh(true, "find res -type f | LC_ALL=C sort"))

	t.Log("an absolute link within the sandbox")
	u.sh(true, `meros submit --id link --wait --retries 1 --out o -- sh -c 'mkdir o; echo 1 >o/model; ln -s $PWD/o/model o/latest'; meros fetch link`)
	require.Equal(t, "1\n1\n", u.sh(true, "cat o/model o/latest"))
	require.Equal(t, 1, u.batchRuns("link"))

	t.Log("patterns skip unchanged inputs")
	u.sh(true, `echo raw >raw.csv
		for side in left right; do meros submit --id $side --in raw.csv --out '*.csv' -- cp raw.csv $side.csv; done
		meros submit --wait --in batch:left --in batch:right -- ls left.csv right.csv`)
	refuses("meros submit --wait --in raw.csv --out '*.csv' -- true", "only inputs that are unchanged")

	t.Log("paths can be left out")
	u.sh(true, "mkdir -p w/.venv/bin w/src; cd w; ln -s /bin/sh .venv/bin/python; touch src/a.py src/a.pyc src/x x; ln -s $PWD/src/a.py main.py")
	refuses("cd w; meros run --in . -- true", "--in-exclude")
	refuses("cd w; meros run --in . --in-exclude '[' -- true", "must be a relative path")
	prints("cd w; meros run --in . --in-exclude .venv/ --in-exclude '*.pyc' --in-exclude ./x -- sh -c 'test ! -e x && echo *.py src/*'",
		"main.py src/a.py src/x\n")
}
