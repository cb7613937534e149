//go:build integration && race

package careless

const raceDetector = true
