package framework

// LeaderEpoch returns the epoch (reign) of the master of the latest subscription; zero before the
// first. Each election adds one. Restoring a snapshot, which rolls the cluster's stores back, adds at
// least a million.
func (s *Session) LeaderEpoch() uint64 { return s.leaderEpoch.Load() }

// Checkpointed reports whether slaves keep this framework's tasks when they restart, which they do
// unless Config.NoCheckpoint is set.
func (s *Session) Checkpointed() bool { return !s.cfg.NoCheckpoint }
