package backupwriter

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/master/filestore"
)

func TestSchedule_OutlastsItsLeaderAndPrunes(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		require.Empty(t, r.Figures())
		r.lead()
		r.requireBackups("schedule")
		first := r.listed()[0]
		require.Equal(t, first.ID, r.Status().LastID)
		require.EqualValues(t, first.Taken.Unix(), r.Figures()[0].Value)
		backup, err := backups.Open(t.Context(), r.place, first, r.key)
		require.NoError(t, err)
		require.NoError(t, backup.Verify(t.Context()))
		require.Equal(t, []backups.Master{{ID: "m1", Address: "m1:5050"}}, backup.Head.Masters)
		require.Equal(t, [][]byte{[]byte("secret key")}, backup.Head.SecretKeys)

		r.pass(5 * time.Minute)
		_, err = r.backUp()
		require.NoError(t, err)
		r.lead()
		r.pass(5*time.Minute - time.Second)
		r.requireBackups("schedule request")
		r.pass(time.Second)
		r.requireBackups("schedule request schedule")
		require.Equal(t, first.Series, r.listed()[2].Series)

		r.pass(10 * time.Minute)
		r.requireBackups("request schedule schedule")
		require.Contains(t, r.log.String(), `"deleted an old backup" backup=`+first.ID)
		require.Contains(t, r.log.String(), `"wrote a backup"`)
		require.NotContains(t, r.log.String(), "failed")
		r.requireProblems()
	})
}

func TestSchedule_DeletesNothingOnHoldOrIfToldSo(t *testing.T) {
	for _, spare := range []func(*rig){
		func(r *rig) { r.cfg.Keep = -1 },
		func(r *rig) { r.change(new(registry.Hold).Change()) },
	} {
		withRig(t, func(t *testing.T, r *rig) {
			spare(r)
			r.lead()
			r.pass(20 * time.Minute)
			r.requireBackups("schedule schedule schedule")
		})
	}
}

func TestSchedule_FollowsEveryChangeThatARestoreMustNotUndo(t *testing.T) {
	for name, change := range map[string]func(*rig){
		"RevokedToken": func(r *rig) { r.NoteRevokedToken() },
		"Authority":    func(r *rig) { r.changeAuthority(2) },
		"Keys": func(r *rig) {
			key, _ := backups.NewKey()
			r.cfg.Keys = key.Public()
			r.lead()
		},
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, func(t *testing.T, r *rig) {
				r.lead()
				change(r)
				r.pass(minBackupPause)
				r.requireBackups("schedule change")
				r.pass(time.Minute)
				r.requireBackups("schedule change")
			})
		})
	}
}

func TestSchedule_BacksOffAndReportsAFailingPlace(t *testing.T) {
	for _, operation := range []string{"List", "Put"} {
		withRig(t, func(t *testing.T, r *rig) {
			began := time.Now()
			r.place.failing[operation] = true
			r.lead()
			r.pass(time.Minute)
			require.Equal(t, 6, strings.Count(r.log.String(), "failed to write a backup"), "after 0, 1, 3, 7, 15 and 31 s")
			require.Equal(t, began, r.requireProblems("backup-failed")[0].Since)
			_, err := r.backUp()
			require.ErrorIs(t, err, errRig)

			r.pass(20 * time.Minute)
			require.Contains(t, r.requireProblems("backup-failed", "backup-late")[1].Message, "that its leader knows of")

			r.place.failing[operation] = false
			r.pass(maxBackupPause)
			r.requireBackups("schedule")
			r.requireProblems()

			r.place.failing["Put"] = true
			_, err = r.backUp()
			require.ErrorIs(t, err, errRig)
			r.place.failing["Put"] = false
			r.pass(minBackupPause)
			r.requireBackups("schedule retry")

			r.place.failing["Put"] = true
			r.pass(20 * time.Minute)
			require.Contains(t, r.requireProblems("backup-failed", "backup-late")[1].Message, "no backup newer than")
		})
	}
}

func TestSchedule_ReportsAFailedCleanUp(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		third := time.Now().Add(20 * time.Minute)
		r.place.failing["Delete"] = true
		r.lead()
		r.pass(30 * time.Minute)
		require.Equal(t, third, r.requireProblems("backup-cleanup-failed")[0].Since)
		require.Contains(t, r.log.String(), "failed to delete old backups")

		r.place.failing["Delete"] = false
		r.pass(10 * time.Minute)
		r.requireProblems()
	})
}

func TestSchedule_RetriesABackupThatLacksFiles(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.cfg.OmitFiles = false // and there is no file server
		r.lead()
		r.requireProblems("backup-incomplete")
		require.Contains(t, r.log.String(), "lacks files")
		r.pass(59 * time.Second)
		r.requireBackups("schedule")
		r.pass(time.Second)
		r.requireBackups("schedule retry")
	})
}

func TestWriter_FinishesNoBackupUnlessAllWentWell(t *testing.T) {
	duringWrite := func(f func(*rig)) func(*rig) {
		return func(r *rig) { r.place.onPut = func(string) { f(r) } }
	}
	for name, c := range map[string]struct {
		breaks func(*rig)
		want   string
	}{
		"Deposed":          {func(r *rig) { r.deposed = true }, errRig.Error()},
		"DeposedMeanwhile": {duringWrite(func(r *rig) { r.deposed = true }), errRig.Error()},
		"Unmounted":        {duringWrite(func(r *rig) { r.place.Dir = filestore.Dir(r.t.TempDir()) }), "emptied, mounted or unmounted"},
		"NoMembers": {func(r *rig) {
			r.env.Members = func(context.Context) ([]election.Member, error) { return nil, errRig }
			r.lead()
		}, "list the masters"},
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, func(t *testing.T, r *rig) {
				r.lead()
				c.breaks(r)
				_, err := r.backUp()
				require.ErrorContains(t, err, c.want)
				for _, info := range r.listed() {
					require.Equal(t, backups.ReasonSchedule, info.Reason)
				}
			})
		})
	}
}

func TestSeries_ALostBackupStaysMissingUntilItReturnsOrIsForgotten(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		mounted := r.place.Dir
		r.cfg.Place = namedPlace{r.place}
		r.lead()
		lost := r.listed()[0].ID

		r.place.Dir = filestore.Dir(t.TempDir())
		r.pass(time.Minute)
		r.requireBackups("retry")
		require.Contains(t, r.requireProblems("backup-missing")[0].Message, lost)

		r.place.Dir = mounted
		r.pass(time.Minute)
		r.requireBackups("schedule retry")
		r.requireProblems()

		r.place.Dir = filestore.Dir(t.TempDir())
		r.pass(time.Minute)
		r.lead()
		r.requireProblems("backup-missing")
		_, err := r.ReplaceMissing(t.Context())
		require.NoError(t, err)
		r.pass(time.Minute)
		r.requireProblems()
	})
}

// A namedPlace keeps its name when its directory changes, as a mount point does.
type namedPlace struct{ *rigPlace }

func (namedPlace) String() string { return "/mnt/backups" }

func TestSeries_AnotherPlaceOrNoneIsANotice(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.lead()
		r.place.Dir = filestore.Dir(t.TempDir())
		r.lead()
		r.requireProblems("backup-place-changed")
		r.pass(message.ProblemEventTime)
		r.requireProblems()

		r.elect()
		r.Service = New(Settings{}, r.env)
		r.Run(t.Context())
		r.requireProblems()
		r.lead()
		require.Contains(t, r.requireProblems("backup-place-changed")[0].Message, "has no place")
		_, err := r.backUp()
		require.ErrorContains(t, err, "has no place for backups")
		r.pass(droppedNoticeTime)
		r.requireProblems()
	})
}

func TestSeries_NoticesOtherClustersInItsPlace(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.lead()
		foreign := newRig(t, "foreign", r.place)
		foreign.lead()
		_, err := foreign.backUp()
		require.ErrorIs(t, err, backups.ErrForeign)
		foreign.elect()

		restored := newRig(t, "cluster", r.place)
		restored.lead(&registry.Skip{Reigns: registry.SkippedReigns})
		r.pass(time.Minute)
		r.requireProblems("backup-rival-series")
		restored.requireProblems() // the original's backups from before the restore are no sign of life
		r.pass(10 * time.Minute)
		restored.requireProblems("backup-rival-series")

		restored.elect()
		r.pass(21 * time.Minute)
		r.requireProblems()
	})
}

func TestService_AFollowerChecksThePlaceAndTheLeader(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		mounted := r.place.Dir
		r.cfg.Place = namedPlace{r.place}
		r.lead()
		r.stop()
		r.pass(0)
		_, err := r.backUp()
		require.ErrorContains(t, err, "not leading", "its epoch has ended")
		r.term = nil
		_, err = r.backUp()
		require.ErrorContains(t, err, "not leading")
		go r.Run(t.Context())
		r.pass(time.Minute)
		r.requireProblems()

		for range 2 {
			r.place.Dir = filestore.Dir(t.TempDir())
			r.pass(maxCheckInterval)
			r.requireProblems()
			r.pass(maxCheckInterval)
			r.requireProblems("backup-unreachable")
			r.place.Dir = mounted
			r.pass(maxCheckInterval)
			r.requireProblems()
		}

		r.elect()
		r.requireProblems()
		r.pass(time.Minute)
		r.requireProblems("backup-unconfigured")

		r.leaderless = true
		r.place.Dir = filestore.Dir(t.TempDir())
		r.pass(time.Minute)
		r.requireProblems()
	})
}

func TestService_ARetirementWaitsForABackupOfTheNewCA(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.lead()
		r.place.failing["Put"] = true
		r.changeAuthority(2)
		r.pass(0)
		require.NoError(t, r.AwaitRotation(t.Context(), false), "there is no previous CA")

		r.rotated = true
		require.ErrorContains(t, r.AwaitRotation(t.Context(), false), "no backup has the new CA yet")
		require.NoError(t, r.AwaitRotation(t.Context(), true))
		r.pass(0)
		require.Contains(t, r.log.String(), "although no backup has the new one")

		r.place.failing["Put"] = false
		for range 2 {
			require.NoError(t, r.AwaitRotation(t.Context(), false))
			r.pass(0)
			r.requireBackups("schedule change")
		}
	})
}

func TestService_NamesAnElectorThatCannotBeRestored(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.env.Elector = struct {
			election.Elector
			election.Replacer // as Raft has
		}{}
		r.lead()
		r.requireProblems("elector-not-restorable")
	})
}

func TestSchedule_WaitsForSlavesAndCountsThoseThatStayAway(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		require.NoError(t, r.commit(&registry.AdmitSlave{}, &registry.AdmitSlave{}, &registry.MarkGone{ID: "s-1", At: time.Now()}))
		r.lead()
		r.pass(backupSettling - time.Second)
		r.requireBackups("")

		r.pass(time.Second)

		r.requireBackups("schedule")
		backup, err := backups.Open(t.Context(), r.place, r.listed()[0], r.key)
		require.NoError(t, err)
		require.Equal(t, 1, backup.Head.AbsentSlaves)
	})
}

func TestSchedule_ReportsARegistryThatStaysClosed(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.env.Items.Change = func(context.Context, ...registry.ItemChange) error { return errRig }
		r.lead()
		r.pass(backupStartup - time.Second)
		r.requireProblems()

		r.pass(2 * time.Second)

		require.Contains(t, r.requireProblems("backup-failed")[0].Message, "record the series")
		r.requireBackups("")
	})
}

// A deadMount answers no probe until the test ends.
type deadMount struct {
	*rigPlace
	ended <-chan struct{}
}

func (m deadMount) Size(context.Context, string) (int64, error) {
	<-m.ended
	return 0, errRig
}

func TestService_ReportsAPlaceThatDoesNotAnswer(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.lead()
		r.cfg.Place = deadMount{r.place, t.Context().Done()}
		go r.Run(t.Context())

		r.pass(2 * (maxCheckInterval + probeTimeout))

		require.Contains(t, r.requireProblems("backup-unreachable")[0].Message, "does not answer")
	})
}

// A silentMount answers no probe, but heeds its context.
type silentMount struct{ *rigPlace }

func (silentMount) Size(ctx context.Context, _ string) (int64, error) {
	<-ctx.Done()
	return 0, ctx.Err()
}

func TestService_WordsEverySilenceOfThePlaceAlike(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.lead()
		r.cfg.Place = silentMount{r.place}
		go r.Run(t.Context())
		r.pass(maxCheckInterval + probeTimeout)

		for range 8 {
			r.pass(maxCheckInterval)
			require.Contains(t, r.requireProblems("backup-unreachable")[0].Message, "does not answer")
		}
	})
}

func TestService_ANewLeaderKnowsTheLastBackupWithoutItsPlace(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.lead()
		last := r.listed()[0]

		r.place.failing["List"] = true
		r.lead()

		require.Equal(t, last.ID, r.Status().LastID)
		require.EqualValues(t, last.Taken.Unix(), r.Figures()[0].Value)

		r.place.Dir = filestore.Dir(t.TempDir())
		r.lead()

		require.Empty(t, r.Status().LastID, "that backup is in another place")
	})
}
