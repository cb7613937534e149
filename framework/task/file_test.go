package task_test

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/resource"
)

type parcel struct {
	File    task.File
	Padding string
	Warm    bool
}

var shout = task.Func("shout", func(ctx context.Context, in parcel) (parcel, error) {
	text, err := readFile(ctx, in.File)
	if err == nil {
		in.File, err = writeFile(ctx, strings.ToUpper(text))
	}
	return in, err
})

var shoutInChild = task.Func("shout-in-child", func(ctx context.Context, in parcel) (parcel, error) {
	return shout.With(task.Options{Warm: in.Warm}).Start(ctx, "child", in).Wait()
})

func writeFile(ctx context.Context, text string) (task.File, error) {
	return task.WriteFile(ctx, func(w io.Writer) error { _, err := io.WriteString(w, text); return err })
}

func readFile(ctx context.Context, f task.File) (string, error) {
	r, err := f.Open(ctx)
	if err != nil {
		return "", err
	}
	defer r.Close()
	text, err := io.ReadAll(r)
	return string(text), err
}

// checkFiles passes a file and a large value to a child, and back.
func checkFiles(t *testing.T, ctx context.Context, call func(parcel) (parcel, error)) {
	for _, text := range []string{"", "hello"} {
		f, err := writeFile(ctx, text)
		require.NoError(t, err)
		in := parcel{File: f, Padding: strings.Repeat("x", len(text)*task.MaxInput)}
		out, err := call(in)
		require.NoError(t, err)
		require.True(t, in.Padding == out.Padding)
		require.EqualValues(t, len(text), out.File.Size())
		got, err := readFile(ctx, out.File)
		require.NoError(t, err)
		require.Equal(t, strings.ToUpper(text), got)
	}
}

func TestFile(t *testing.T) {
	testenv.Integration(t) // slow
	inBothModes(t, func(t *testing.T, o task.Options) {
		ctx, l := start(t)
		checkFiles(t, l.WithFiles(ctx), func(in parcel) (parcel, error) {
			in.Warm = o.Warm
			return shoutInChild.With(o).Call(ctx, l, "", in)
		})
	})
}

func TestFile_StandBy(t *testing.T) {
	t.Parallel()
	c, ctx := clustertest.Start(t, clustertest.Config{}), deadline(t)
	leading, _ := startLauncher(t, c)
	_, err := repeat.Call(ctx, leading, "", "a") // it leads before the other starts
	require.NoError(t, err)
	standby, _ := startLauncher(t, c)
	checkFiles(t, standby.WithFiles(ctx), func(in parcel) (parcel, error) { return shout.Call(ctx, standby, "", in) })
}

func TestFile_Inline(t *testing.T) {
	var run task.Inline
	defer run.Close()
	checkFiles(t, run.WithFiles(t.Context()), func(in parcel) (parcel, error) { return shoutInChild.RunInline(t.Context(), &run, "", in) })
	_, err := writeFile(t.Context(), "")
	require.ErrorContains(t, err, "WithFiles")
}

var repeat = task.Func("repeat", func(_ context.Context, in string) (string, error) { return in + in[:1], nil })

// An input and a result may have task.MaxStored bytes of JSON, and no more.
func TestMaxStored(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	ctx, l := start(t)
	f := repeat.With(task.Options{Resources: resource.Must("cpus:0.1;mem:700")})
	largest := strings.Repeat("x", task.MaxStored-len(`""`))
	out, err := f.Call(ctx, l, "", largest[1:])
	require.NoError(t, err)
	require.True(t, out == largest)
	_, err = f.Call(ctx, l, "", largest)
	require.ErrorIs(t, err, task.ErrResultTooLarge)
	require.ErrorContains(t, err, "at most 67108864")
	_, err = f.Call(ctx, l, "", largest+"x")
	require.ErrorIs(t, err, task.ErrBadInput)
	require.ErrorContains(t, err, "at most 67108864")
}
