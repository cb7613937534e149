package slurm

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/offer"
)

func TestExport_KeepsQuotedCommas(t *testing.T) {
	f := startFake(t)
	want := []offer.Variable{{Name: "SAMPLES", Value: "s1,s2,s3"}, {Name: "MODE", Value: "it's"}}
	for _, given := range [][2]string{
		{"--export=ALL,SAMPLES='s1,s2,s3',MODE=it's", ""},
		{`--export=MODE=it's,SAMPLES="s1,s2,s3"`, ""},
		{"", `#SBATCH --export=ALL,SAMPLES='s1,s2,s3',MODE="it's"`},
		{"", `#SBATCH --export MODE=it\'s,SAMPLES="s1,s2,s3"`},
		{"", `#SBATCH --export="SAMPLES='s1,s2,s3',MODE=it's"`},
	} {
		task, _ := f.submit(t, given[0], emptyScript+given[1])
		assert.Subset(t, task.Task.Command.Environment, want, given)
	}

	c, _, _ := runWith("", "srun --export=SAMPLES='s1,s2' true")
	assert.Contains(t, c.instead, "--env=SAMPLES=s1,s2")
}

func TestExport_DropsNoItemInSilence(t *testing.T) {
	f := startFake(t)
	for _, line := range []string{"sbatch --export=SAMPLES=s1,s2", "sbatch --export=ALL,CHROMOSOMES=NOT_X,NOT_Y", "srun --export=N=1,2 true",
		"sbatch --export=L=A1,B1"} {
		_, status, messages := runWith(emptyScript, line)
		assert.NotZero(t, status, line)
		assert.Contains(t, messages, "needs quotes", line)
	}

	_, messages := f.submit(t, "--export=NEVER_SET,A=1", emptyScript)
	assert.Contains(t, messages, "NEVER_SET is not set")
	t.Setenv("lower", "1")
	for _, export := range []string{"NONE", "A=1,all", "A=1,lower,"} {
		_, messages = f.submit(t, "--export="+export, emptyScript)
		assert.NotContains(t, messages, "--export", export)
	}
}

func TestExport_RemovesQuotesWithoutACommaToo(t *testing.T) {
	f := startFake(t)
	for _, c := range []struct{ option, directive, want string }{
		{"--export=ALL,S='a'", "", "a"},
		{`--export=S="a",B='b'`, "", "a"},
		{`--export=S={"k":"v"}`, "", `{"k":"v"}`},
		{"--export=S='a'b", "", "'a'b"},
		{"", `#SBATCH --export="S='a'"`, "a"},
		{"", `#SBATCH --export=S="'a'"`, "'a'"},
	} {
		task, _ := f.submit(t, c.option, emptyScript+c.directive)
		assert.Contains(t, task.Task.Command.Environment, offer.Variable{Name: "S", Value: c.want}, c)
	}
}

func TestExport_AdvisesTheUsersOwnItems(t *testing.T) {
	startFake(t)
	for export, want := range map[string]string{
		"L=a,b":                      `--export="L='a,b'";`,
		"ALL,L=a,b,c,M='1,2',N=3,4":  `--export="ALL,L='a,b,c',M='1,2',N='3,4'";`,
		"ALL,MODE=fast,OPTIONAL_VAR": "remove it or put it first",
	} {
		_, status, messages := runWith(emptyScript, "sbatch --export="+export)
		assert.NotZero(t, status, export)
		assert.Contains(t, messages, want)
	}
}
