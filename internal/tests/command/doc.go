// Package command tests the built meros program: its commands, the manual's examples, stored data
// and rolling upgrades. The tests are one package because linking takes a third of their time.
package command
