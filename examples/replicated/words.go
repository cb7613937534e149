package main

import (
	"context"
	"strings"

	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer/resource"
)

// A Count is the result of a job.
type Count struct {
	Words   int    `json:"words"`
	Version string `json:"version"` // of the build that ran the job
}

var countWords = task.Func("count-words", func(_ context.Context, text string) (Count, error) {
	return Count{Words: len(strings.Fields(text)), Version: version}, nil
}).With(task.Options{Warm: true, Resources: resource.Must("cpus:0.1;mem:32")})
