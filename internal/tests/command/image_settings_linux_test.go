//go:build integration

package command

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation/isolationtest"
)

func TestImageStartsAsWithDocker(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	c := fetchingSlave(t, "--image-folder", os.TempDir())
	type object = map[string]any
	for want, config := range map[string]object{
		"served\n": {"Entrypoint": []string{""}, "Cmd": []string{"/bin/sh", "-c", "echo served"}},
		"saved\n":  {"Volumes": object{"/data": object{}}, "Cmd": []string{"/bin/sh", "-c", "echo 1 > /data/state && echo saved"}},
	} {
		image := isolationtest.Image{Programs: []string{"sh"}, Config: config}.Write(t)
		out, errs, _ := runMeros(t, c.args("run", "--image", "layout:"+image)...)
		require.Equal(t, want, out, errs)
	}

	// The machine has bash, and the image does not.
	script := filepath.Join(t.TempDir(), "start.sh")
	require.NoError(t, os.WriteFile(script, []byte("#!/bin/bash\necho ran\n"), 0o755))
	image := isolationtest.Image{Programs: []string{"sh", script}, Config: object{"Entrypoint": []string{"/bin/start.sh"}}}.Write(t)
	_, errs, code := runMeros(t, c.args("run", "--image", "layout:"+image)...)
	require.NotZero(t, code)
	require.Contains(t, errs, `/bin/start.sh: its interpreter "/bin/bash"`)
}
