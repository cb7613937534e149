package slurm

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"

	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/base/outputfile"
)

// outputFiles opens each file of a script or a step once.
type outputFiles struct {
	job   *jobFile
	asked string // a step's own --open-mode; empty means the job's
	// marks is a directory of the attempt. It has a mark for each file that the attempt has replaced,
	// so that no step takes the output of the script or of another step for an earlier attempt's.
	marks  string
	opened map[string]*os.File
}

// namesOwnFile reports whether a pattern gives each member of an array a file of its own.
func (v variables) namesOwnFile(pattern string) bool {
	other := maps.Clone(v)
	other["SLURM_JOB_ID"] += "1"
	other["SLURM_ARRAY_TASK_ID"] += "1"
	return other.fileName(pattern) != v.fileName(pattern)
}

// mode says how a file is opened; isOwn comes from namesOwnFile.
func (o *outputFiles) mode(isOwn bool) string {
	j := o.job
	shared := j.Array != 0 && !isOwn
	switch {
	case o.asked == "append", o.asked == "" && j.Append:
		return jobvars.Append
	case j.Attempt <= 1:
		return jobvars.Truncate
	case j.ReplacesOutput && !shared:
		return jobvars.Replace
	case o.asked == "truncate":
		return jobvars.Truncate
	}
	return jobvars.Append
}

func (o *outputFiles) open(name string, isOwn bool) (*os.File, error) {
	if file := o.opened[name]; file != nil {
		return file, nil
	}
	path, mode := name, o.mode(isOwn)
	if name == "none" {
		path = os.DevNull
	}
	if mode == jobvars.Replace && o.isMarked(path) {
		mode = jobvars.Truncate // as in a first attempt
	}

	file, err := outputfile.Open(path, mode)
	if err != nil {
		return nil, fmt.Errorf("user %s cannot write an output file: %w", userName(), err)
	}
	if info, err := file.Stat(); err == nil && mode == jobvars.Replace {
		_ = os.WriteFile(o.markOf(info), nil, 0o600) // without it, a later step keeps one more hidden file
	}

	if o.opened == nil {
		o.opened = map[string]*os.File{}
	}
	o.opened[name] = file
	return file, nil
}

func (o *outputFiles) markOf(info fs.FileInfo) string {
	inode, _ := osfile.InodeOf(info)
	return filepath.Join(o.marks, fmt.Sprintf("output-%d-%d", inode.Device, inode.Number))
}

func (o *outputFiles) isMarked(path string) bool {
	info, err := os.Stat(path)
	if err == nil {
		_, err = os.Stat(o.markOf(info))
	}
	return err == nil
}
