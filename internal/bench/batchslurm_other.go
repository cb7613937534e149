//go:build !linux

package main

import (
	"context"
	"errors"
)

func (o *slurmOptions) run(context.Context, *report) error { return errors.New("needs Linux") }
