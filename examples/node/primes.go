package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"math/big"
)

// A Range is a job's input: the integers from From up to, but not including, To.
type Range struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// A Count is a job's result.
type Count struct {
	Primes int `json:"primes"`
	// Run differs for each execution, so a repeated request shows that the job did not run again.
	Run string `json:"run"`
}

// countPrimes is an ordinary function. It runs on any node, in an isolated process.
func countPrimes(ctx context.Context, in Range) (Count, error) {
	if in.To < in.From {
		return Count{}, fmt.Errorf("to %d is less than from %d", in.To, in.From)
	}
	out := Count{Run: rand.Text()}
	fmt.Println("counting from", in.From, "in run", out.Run) // goes to stdout in the task's sandbox
	for n := in.From; n < in.To && ctx.Err() == nil; n++ {
		if big.NewInt(n).ProbablyPrime(0) {
			out.Primes++
		}
	}
	return out, ctx.Err()
}
