package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

// oneFile reads a job's outputs one by one. The floor is a download by the file's own reference.
func (b *commandBench) oneFile() error {
	const reads = 200
	out, err := b.sh(fmt.Sprintf(`meros submit --id many --mem 64 --wait --out parts -- sh -c 'mkdir parts; cd parts; seq %d | split -l 1 -a 5' >/dev/null 2>&1
		meros batch show many --json`, b.size))
	if err != nil {
		return err
	}
	var job struct{ Outputs offer.FileRef }
	if err := json.Unmarshal([]byte(out), &job); err != nil {
		return err
	}

	c, err := client.New(client.Config{Masters: []string{b.node.address}})
	if err != nil {
		return err
	}
	defer c.Close()
	store := files.Client{Transport: c}
	tree, err := store.Tree(b.ctx, job.Outputs)
	if err != nil {
		return err
	}
	parts := tree.Entries[len(tree.Entries)-b.size:] // without their directory

	discard := func(r io.Reader) error {
		_, err := io.Copy(io.Discard, r)
		return err
	}
	cost := func(read func(files.Entry) error) (time.Duration, error) {
		total, err := b.cost(func() (err error) {
			for i := 0; i < reads && err == nil; i++ {
				err = read(parts[i*len(parts)/reads])
			}
			return err
		})
		return total / reads, err
	}
	byRef, errRef := cost(func(e files.Entry) error {
		return c.Stream(b.ctx, http.MethodGet, files.Path+"/"+string(e.Ref), nil, discard)
	})
	byPath, errPath := cost(func(e files.Entry) error {
		return c.Stream(b.ctx, http.MethodGet, files.Path+"/"+string(job.Outputs)+"?path="+e.Path, nil, discard)
	})
	inGo, errGo := cost(func(e files.Entry) error {
		file, err := c.OpenFile(b.ctx, job.Outputs, e.Path)
		if err != nil {
			return err
		}
		return errors.Join(discard(file), file.Close())
	})

	b.report.set("by_ref_ms", milliseconds(byRef))
	b.report.set("http_ratio", float64(byPath)/float64(byRef))
	b.report.set("go_ratio", float64(inGo)/float64(byRef))
	return errors.Join(errRef, errPath, errGo)
}
