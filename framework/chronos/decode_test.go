package chronos

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDecoder_UnknownFields(t *testing.T) {
	_, err := new(decoder).job([]byte(`{"name": "a", "shedule": "R//P1D"}`))
	require.Equal(t, malformed("shedule", "is not a field of a job; did you mean schedule?"), err)

	var comments string
	for i := range 150 {
		comments += fmt.Sprintf(`"_%d": 1,`, i)
	}
	var d decoder
	_, err = d.job([]byte(`{` + comments + `"_cpus": 1, "shedule": null, "retrie": 1, "Retries": 1, "env": {}}`))
	require.Nil(t, err)
	require.ElementsMatch(t, []string{"env: ignored: it is not a field of a job; did you mean environmentVariables?",
		"retrie: ignored: it is not a field of a job; did you mean retries?"}, d.warnings[:2], "answers have only the first warnings")
}
