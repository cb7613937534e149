package main

import (
	"cmp"
	"context"
	"fmt"
	"math/cmplx"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer/resource"
)

// An Order is a poster with the text that the customer has uploaded for it.
type Order struct {
	Poster
	Caption task.File `json:",omitzero"`
}

// A Poster is a picture of the Mandelbrot set, in characters.
type Poster struct {
	Customer      string
	Width, Height int
}

func (p Poster) validate() error {
	if p.Width < 1 || p.Height < 1 || p.Width > maxSide || p.Height > maxSide {
		return fmt.Errorf("the poster is %d by %d (allowed: 1 to %d each)", p.Width, p.Height, maxSide)
	}
	return nil
}

func (p Poster) cut(rows int) (strips []Strip) {
	for row := 0; row < p.Height; row += rows {
		strips = append(strips, Strip{p, row, min(row+rows, p.Height), houseStyle})
	}
	return strips
}

// A Strip is some rows of a poster.
type Strip struct {
	Poster
	From, To int
	// Shades go from light to dark. Empty means the usual ones.
	Shades string `json:",omitempty"`
}

// An Approval is the customer's answer to a proof.
type Approval struct{ Approved bool }

// houseStyle is the shades of new strips. A release may set it while posters are in progress: a child's
// input can gain a field, and strips that exist keep the input that they were started with.
var houseStyle string

const (
	maxSide     = 200
	usualShades = "  ..::-=+*%#"
	proofNote   = "the proof waits for its approval"
)

var options = task.Options{
	Warm:      true,
	Resources: resource.Must("cpus:0.25;mem:64"),
	Retry:     &launcher.Retry{Failures: 2},
	Heartbeat: time.Minute,
}

var (
	poster = task.Workflow("poster", makePoster).WithVersion(1).With(options)
	// However many posters a customer orders, two of that customer's strips run at a time.
	strip = task.Func("strip", renderStrip).With(options).
		LimitBy(func(s Strip) string { return s.Customer }, launcher.Limit{Running: 2})
	// The retries outlast a restart of the press.
	printSheet = task.Func("print", sendToPress).With(task.Options{Warm: true, Resources: options.Resources, Retry: &launcher.Retry{Failures: 10}})
	canary     = task.Func("canary", checkRenderer).With(options)
)

var functions = task.Funcs(poster, strip, printSheet, press, canary)

// makePoster runs again from its start after each wait: for its strips, the approval and the print.
func makePoster(ctx context.Context, o Order) (task.File, error) {
	if err := o.validate(); err != nil {
		return task.File{}, task.Permanent(err)
	}
	task.Progress(ctx, 1, 2, "rendering")
	strips, err := renderAll(ctx, o.Poster)
	if err != nil {
		return task.File{}, err
	}

	task.Progress(ctx, 2, 2, proofNote)
	answer, err := task.WaitSignal[Approval](ctx, "proof", "approval", 7*24*time.Hour)
	if err != nil {
		return task.File{}, err
	}
	if !answer.Payload.Approved {
		return task.File{}, task.Permanent(fmt.Errorf("%q has rejected the proof", answer.Sender))
	}
	return printSheet.Start(ctx, "print", Sheet{strings.Join(strips, ""), o.Caption}).Wait()
}

func renderAll(ctx context.Context, p Poster) ([]string, error) {
	if task.Version(ctx) >= 1 {
		return strip.Map(ctx, "strips", p.cut(3))
	}
	// Version 1 has changed the steps' IDs and inputs, so posters that began before it keep the old ones.
	var children []*task.Child[string]
	for _, s := range p.cut(4) {
		children = append(children, strip.Start(ctx, fmt.Sprint("rows-", s.From), s))
	}
	return task.WaitAll(children...)
}

// renderStrip saves its finished rows, so that a retry continues behind them.
func renderStrip(ctx context.Context, s Strip) (string, error) {
	var rows []string
	if _, err := task.LoadCheckpoint(ctx, &rows); err != nil {
		return "", err
	}
	for y := s.From + len(rows); y < s.To; y++ {
		var row strings.Builder
		for x := range s.Width {
			row.WriteByte(shade(cmp.Or(s.Shades, usualShades), complex(3*float64(x)/float64(s.Width)-2.2, 2.4*(float64(y)+0.5)/float64(s.Height)-1.2)))
		}
		rows = append(rows, row.String()+"\n")
		task.Progress(ctx, int64(len(rows)), int64(s.To-s.From), "")
		if err := task.SaveCheckpoint(ctx, rows); err != nil {
			return "", err
		}
	}
	return strings.Join(rows, ""), nil
}

// shade is darker the longer a point stays near the origin.
func shade(shades string, c complex128) byte {
	n := 0
	for z := c; n < 2*len(shades)-1 && cmplx.Abs(z) <= 2; z = z*z + c {
		n++
	}
	return shades[n/2]
}

// checkRenderer is the periodic job. Its failure would show in the list of failed jobs.
func checkRenderer(context.Context, struct{}) (bool, error) {
	if got := shade(usualShades, 0); got != '#' {
		return false, fmt.Errorf("the origin has the shade %q", got)
	}
	return true, nil
}
