package command

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation/isolationtest"
)

func TestWhichImagesTasksMayHaveIsChosenByFlags(t *testing.T) {
	t.Parallel()
	dir := folder(t)
	write := func(name, content string) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
		return path
	}
	for want, args := range map[string][]string{
		`--image-registry "https://registry.example.org": must be HOST or HOST:PORT`:               {"--image-registry", "https://registry.example.org"},
		`--image-registry "a/b": must be HOST or HOST:PORT`:                                        {"--image-registry", "a/b"},
		`--image-registry "": must be HOST or HOST:PORT`:                                           {"--image-registry", `""`},
		`--image-folder "` + dir + `/none": must be a directory that exists`:                       {"--image-folder", dir + "/none"},
		`--image-pull "often": must be default,`:                                                   {"--image-pull", "often"},
		`--image-platform "arm/new": must be ARCH`:                                                 {"--image-platform", "arm/new"},
		`--image-disk "2000000000": must be above zero`:                                            {"--image-disk", "2000000000"},
		`--image-ca "` + dir + `": must be a file that exists`:                                     {"--image-ca", dir},
		`none.json": must be a config.json as docker login writes it, but the file cannot be read`: {"--image-credentials", dir + "/none.json"},
		`but the file is not JSON`:                                                                 {"--image-credentials", write("bad.json", "secret")},
	} {
		_, errs, code := runMeros(t, append([]string{"slave", "--listen", "127.0.0.1:0", "--master", "127.0.0.1:1", "--work-dir", dir}, args...)...)
		require.Equal(t, 2, code, errs)
		require.Contains(t, errs, want)
		require.NotContains(t, errs, "secret")
	}
}

func TestRun_RefusesBadImageFlags(t *testing.T) {
	t.Parallel()
	for want, args := range map[string][]string{
		"run: no command": {}, `--image "a b": "a b": contains a space`: {"--image", "a b", "--", "true"}} {
		_, errs, code := runMeros(t, append([]string{"run", "--master", "127.0.0.1:1"}, args...)...)
		require.Equal(t, 2, code, errs)
		require.Contains(t, errs, want)
	}
}

func TestACommandRunsInAnImage(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	if runtime.GOOS != "linux" {
		t.Skipf("needs root folders of containers, which %s does not have", runtime.GOOS)
	}
	dir := isolationtest.Image{Programs: []string{"sh", "cat"}, Files: map[string]string{"greeting": "hello\n"},
		Config: map[string]any{"Cmd": []string{"/bin/cat", "/greeting"}}}.Write(t)
	c := fetchingSlave(t, "--image-folder", dir)
	run := func(image string, args ...string) (string, string, int) {
		return runMeros(t, c.args("run", append([]string{"--cpus", "0.1", "--mem", "32", "--image", image}, args...)...)...)
	}
	out, errs, code := run("layout:" + dir)
	require.Zero(t, code, errs)
	require.Equal(t, "hello\n", out)
	out, errs, code = run("layout:"+dir, "--", "sh", "-c", "cat /greeting /etc/hostname; exit 7")
	require.Equal(t, 7, code, errs)
	require.Equal(t, "hello\n", out)
	_, errs, code = run("layout:/etc")
	require.Equal(t, 1, code)
	require.Contains(t, errs, "image layout:/etc: this slave allows no images there (allowed: below "+dir+") (REASON_FORBIDDEN)")
}
