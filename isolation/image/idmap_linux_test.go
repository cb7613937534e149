package image

import (
	"archive/tar"
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/isolation/namespace"
	"github.com/meros-project/meros/isolation/process"
	"github.com/meros-project/meros/offer"
)

const nobody, idBase = 65534, namespace.DefaultIDBase

func ownerOf(t *testing.T, path ...string) [2]int {
	st, err := os.Lstat(filepath.Join(path...))
	require.NoError(t, err)
	sys := st.Sys().(*syscall.Stat_t)
	return [2]int{int(sys.Uid), int(sys.Gid)}
}

// mappingChain is the chain of a slave that has user namespaces.
func mappingChain(t testing.TB, i *Isolator) isolation.Chain {
	ns, err := namespace.New(namespace.Config{})
	testenv.Require(t, err)
	require.Empty(t, ns.Lacks())
	return isolation.Chain{process.New(process.Config{}), ns, i}
}

func TestIsolatorMapsUsersAndOwners(t *testing.T) {
	var owned bytes.Buffer
	w := tar.NewWriter(&owned)
	require.NoError(t, w.WriteHeader(&tar.Header{Name: "data/", Typeflag: tar.TypeDir, Mode: 0o700, Uid: 999, Gid: 998}))
	require.NoError(t, w.WriteHeader(&tar.Header{Name: "data/file", Mode: 0o600, Uid: 999}))
	require.NoError(t, w.Close())
	images := map[string]*made{}
	for tag, user := range map[string]string{"none": "", "root": "root", "db": "db", "number": "1001", "large": "2000000"} {
		images[tag] = makeImage(func(c *ocispec.Image, _ *ocispec.Manifest) {
			c.Config.User, c.Config.StopSignal, c.Config.Env = user, "SIGQUIT", []string{"GPU=image"}
		}, archive("etc/passwd root:x:0:0::/root:\ndb:x:999:998::/data:\n", "gone x"), owned.Bytes(), archive(".wh.gone"))
	}
	layout := "layout:" + layoutOf(t, images) + ":"
	both(t, func(t *testing.T, change func(*Config)) {
		i := newIsolator(t, change)
		chain := mappingChain(t, i)
		provide := func(tag, user string) (*isolation.Spec, *isolation.Plan, error) {
			spec, plan := isolationtest.Spec(t, "c", "true"), &isolation.Plan{Environment: []string{"GPU=isolator"}}
			spec.Image, spec.User = &offer.Image{Reference: layout + tag}, user
			require.NoError(t, chain.Prepare(ctx, spec, plan))
			return spec, plan, chain.Provide(ctx, spec, plan)
		}
		for _, c := range []struct {
			tag, user, inside, home string
			host                    [2]int
		}{
			{"none", "", "0:0", "/root", [2]int{nobody, nobody}},
			{"root", "", "0:0", "/root", [2]int{nobody, nobody}},
			{"db", "root", "0:0", "/root", [2]int{nobody, nobody}},
			{"db", "", "999:998", "/data", [2]int{idBase + 999, idBase + 998}},
			{"number", "", "1001:0", "/", [2]int{idBase + 1001, nobody}},
		} {
			spec, plan, err := provide(c.tag, c.user)
			require.NoError(t, err)
			require.Equal(t, c.inside, fmt.Sprint(plan.ContainerUser.UID, ":", plan.ContainerUser.GID))
			require.Equal(t, c.host, ownerOf(t, spec.Sandbox))
			require.Equal(t, []string{c.home, "", "isolator"}, []string{plan.Getenv("HOME"), plan.Getenv("TMPDIR"), plan.Getenv("GPU")})
			require.Equal(t, int(syscall.SIGQUIT), plan.StopSignal)
			require.NoError(t, os.WriteFile(plan.Rootfs+"/data/file", []byte("changed"), 0))
			for path, want := range map[string][2]int{"": {nobody, nobody}, "etc/passwd": {nobody, nobody}, "srv": {nobody, nobody},
				"data": {idBase + 999, idBase + 998}, "data/file": {idBase + 999, nobody}} {
				require.Equal(t, want, ownerOf(t, plan.Rootfs, path), path)
			}
			require.NoFileExists(t, plan.Rootfs+"/gone")
		}

		_, plan, err := provide("root", "999")
		require.NoError(t, err)
		require.Nil(t, plan.ContainerUser, "a user that the task names is the host's")
		require.Equal(t, 999, plan.User.UID)
		require.Equal(t, [2]int{999, 0}, ownerOf(t, plan.Rootfs, "data/file"), "the layers are not changed")
		_, _, err = provide("large", "")
		require.ErrorContains(t, err, "user ID 2000000 is outside the user namespace")
		require.NoError(t, chain.Cleanup(ctx, "c"))
		nothing(t, i)
	})
}

func TestMountPointsLieBelowTheImage(t *testing.T) {
	i := newIsolator(t, nil)
	if i.copy != "" {
		t.Skipf("no overlayfs: %s", i.copy)
	}
	chain := mappingChain(t, i)
	spec, plan := isolationtest.Spec(t, "c", "true"), &isolation.Plan{}
	made := map[string]*made{"latest": makeImage(nil, archive("sys own", "mnt/file own"))}
	spec.Image = &offer.Image{Reference: "layout:" + layoutOf(t, made)}
	require.NoError(t, chain.Prepare(ctx, spec, plan))
	require.NoError(t, chain.Provide(ctx, spec, plan))
	for _, dir := range []string{"/dev", "/proc", isolation.SandboxPath} {
		require.Equal(t, [2]int{nobody, nobody}, ownerOf(t, plan.Rootfs, dir))
	}
	require.FileExists(t, plan.Rootfs+"/sys")
	require.FileExists(t, plan.Rootfs+"/mnt/file")

	require.NoError(t, os.WriteFile(plan.Rootfs+"/mnt/mesos/left", nil, 0o644))
	require.NoError(t, chain.Cleanup(ctx, "c"))
	require.NoFileExists(t, i.store.path(mountPointsName, "mnt/mesos/left"))
	nothing(t, i)
}

// The way of kernels before Linux 6.15 works on later ones too.
func TestMappingOfAttachedLayers(t *testing.T) {
	i := newIsolator(t, nil)
	m := i.mappingOf(isolation.IDMap{RootUID: nobody, RootGID: nobody, Base: idBase, Size: 1 << 16})
	require.NotNil(t, m)
	m.attach = true
	require.NoError(t, i.probeMapped(m))
	nothing(t, i)
}

func TestParseSignal(t *testing.T) {
	for text, want := range map[string]int{"": 0, "SIGQUIT": 3, "quit": 3, "SIGWINCH": 28, "9": 9, "SIGRTMIN": 34, "SIGRTMIN+3": 37, "RTMAX-1": 63} {
		got, err := parseSignal(text)
		require.NoError(t, err)
		require.Equal(t, want, got, text)
	}
	for _, text := range []string{"0", "-9", "65", "SIG", "SIGNONE", "RTMIN-1", "RTMAX+1"} {
		_, err := parseSignal(text)
		require.ErrorContains(t, err, "the image's StopSignal is", text)
	}
}

func FuzzParseSignal(f *testing.F) {
	f.Add("SIGRTMIN+3")
	f.Fuzz(func(t *testing.T, text string) {
		n, err := parseSignal(text)
		require.True(t, n >= 0 && n <= offer.MaxSignal)
		require.Equal(t, err != nil || text == "", n == 0)
	})
}

// BenchmarkCachedRootfs measures the image's share of a task's start and end.
func BenchmarkCachedRootfs(b *testing.B) {
	chain := mappingChain(b, newIsolator(b, nil))
	m, _ := layered()
	spec := isolationtest.Spec(b, "c", "true")
	spec.Image = &offer.Image{Reference: "layout:" + layoutOf(b, map[string]*made{"latest": m})}
	start := func() {
		plan := &isolation.Plan{}
		require.NoError(b, chain.Prepare(ctx, spec, plan))
		require.NoError(b, chain.Provide(ctx, spec, plan))
		require.NoError(b, chain.Cleanup(ctx, "c"))
	}
	start()
	for b.Loop() {
		start()
	}
}
