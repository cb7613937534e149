package unpack_test

import (
	"archive/tar"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/storage/unpack"
)

// manyFiles returns an archive of 3,000 files of up to 4 kB, ten in a directory, five levels down.
func manyFiles() []byte {
	random := rand.New(rand.NewPCG(1, 1))
	entries := []tar.Header{of(tar.TypeDir, "usr"), of(tar.TypeDir, "usr/lib"), of(tar.TypeDir, "usr/lib/python")}
	for i := range 3000 {
		module := fmt.Sprintf("usr/lib/python/module%d", i/100)
		dir := fmt.Sprintf("%s/part%d", module, i/10)
		if i%100 == 0 {
			entries = append(entries, of(tar.TypeDir, module))
		}
		if i%10 == 0 {
			entries = append(entries, of(tar.TypeDir, dir))
		}
		var text []byte
		for size := random.IntN(4000); len(text) < size; {
			text = fmt.Appendf(text, "value = %d\n", random.IntN(1000))
		}
		entries = append(entries, file(fmt.Sprintf("%s/file%d.py", dir, i), string(text)))
	}
	return tarOf(entries...)
}

// processorTime returns what f and its child processes use, in user and kernel mode.
func processorTime(b *testing.B, f func() error) time.Duration {
	used := func() time.Duration {
		var self, children syscall.Rusage
		require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &self))
		require.NoError(b, syscall.Getrusage(syscall.RUSAGE_CHILDREN, &children))
		return time.Duration(self.Utime.Nano() + self.Stime.Nano() + children.Utime.Nano() + children.Stime.Nano())
	}
	before := used()
	require.NoError(b, f())
	return used() - before
}

// BenchmarkAgainstTar reports our processor time as a multiple of tar's. TMPDIR chooses the file system.
// On ext4 that is 1.7 for a volume and 1.3 for a compressed layer. On tmpfs it is 2.0 for a volume.
func BenchmarkAgainstTar(b *testing.B) {
	if _, err := exec.LookPath("tar"); err != nil {
		b.Skip(err)
	}
	plain := manyFiles()
	for _, c := range []struct {
		name    string
		content []byte
		options unpack.Options
	}{
		{"volume.tar", plain, unpack.Options{Rootfs: true, Volume: true}},
		{"layer.tar.gz", gz(plain), unpack.Options{Rootfs: true, Sum: sha256.New()}},
	} {
		b.Run(c.name, func(b *testing.B) {
			archive := filepath.Join(b.TempDir(), c.name)
			require.NoError(b, os.WriteFile(archive, c.content, 0o600))
			var ours, theirs time.Duration
			for b.Loop() {
				f, err := os.Open(archive)
				require.NoError(b, err)
				root := newPlace(b).root
				ours += processorTime(b, func() error { return unpack.Archive(b.Context(), root, c.name, f, c.options) })
				theirs += processorTime(b, exec.Command("tar", "-xf", archive, "-C", b.TempDir()).Run)
				require.NoError(b, f.Close())
			}

			b.ReportMetric(ours.Seconds()*1000/float64(b.N), "cpu-ms/op")
			b.ReportMetric(float64(ours)/float64(theirs), "x-tar")
		})
	}
}
