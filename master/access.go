package master

import "context"

type accessState struct{}

func (m *Master) initAccess() {}

func (m *Master) runAccess(context.Context) error { return nil }
