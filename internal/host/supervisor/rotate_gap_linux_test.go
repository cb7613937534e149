package supervisor

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// On a full disk even the empty mark may not fit. It must come once there is room.
func TestRotatingFile_RetriesTheMarkOfAGap(t *testing.T) {
	t.Parallel()
	writeMore := func(r *rotatingFile) { _, _ = r.Write([]byte("more\n")) }
	for name, c := range map[string]struct {
		outputFitsFirst bool // as when blocks come free before inodes do
		next            func(*rotatingFile)
	}{
		"Write":            {next: writeMore},
		"Close":            {next: (*rotatingFile).close},
		"WriteAfterNotice": {outputFitsFirst: true, next: writeMore},
		"CloseAfterNotice": {outputFitsFirst: true, next: (*rotatingFile).close},
	} {
		t.Run(name, func(t *testing.T) {
			r, dir := openLog(t, 1000, 1)
			mark := filepath.Join(dir, "out.gap")
			full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
			require.NoError(t, err)
			defer full.Close()

			file, sandbox := r.file, r.dir
			r.file, r.dir = full, full // nothing can be written or created
			write(t, r, "lost\n")
			r.file = file
			if c.outputFitsFirst {
				write(t, r, "kept\n")
			}
			require.NoFileExists(t, mark)

			r.dir = sandbox
			c.next(r)
			require.FileExists(t, mark)
		})
	}
}

func TestRotatingFile_MarksNoGapWithoutALoss(t *testing.T) {
	t.Parallel()
	r, dir := openLog(t, 4, 1)
	write(t, r, "one\ntwo\nsix\n")
	r.close()
	require.NoFileExists(t, filepath.Join(dir, "out.gap"))
}
