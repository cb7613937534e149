package backups

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/master/filestore"
)

// MaxKeep bounds each field of a Retention, because each backup reads the lists of all the others.
const MaxKeep = 1000

// Retention says which backups of a series stay. It counts backups and never reads the clock, so a
// wrong date deletes no more than a right one.
type Retention struct {
	// Keep is how many of the newest stay, for each reason. A burst of revocations or requests
	// therefore displaces no scheduled backup.
	Keep int
	// Days is how many days keep their last backup. Days without a backup do not count.
	Days int
	// Missing is the ID of a backup whose list has vanished, or empty. That list and older ones may be
	// on their way back.
	Missing string
}

// split takes backups in order. The newest always stays, and so does the newest with all its files.
func (r Retention) split(backups []Info) (kept, expired []Info) {
	byReason := map[string]int{}
	days := map[string]bool{}
	hasComplete := false
	for _, info := range slices.Backward(backups) {
		byReason[info.Reason]++
		recent := byReason[info.Reason] <= max(r.Keep, 1)

		day := info.Taken.UTC().Format(time.DateOnly)
		lastOfDay := !days[day] && len(days) < r.Days
		if lastOfDay {
			days[day] = true
		}

		lastComplete := !hasComplete && info.FilesError == ""
		hasComplete = hasComplete || lastComplete

		if recent || lastOfDay || lastComplete {
			kept = append(kept, info)
		} else {
			expired = append(expired, info)
		}
	}
	return kept, expired
}

// Prune deletes the expired backups of one series, and the objects that no other backup lists. It
// needs no key. No Writer of the series may be at work. It calls confirm between looking and deleting,
// which must fail if another master may have begun to write. It also aborts abandoned uploads.
//
// While a list of the series is unreadable, the objects that it might name stay.
func Prune(ctx context.Context, place filestore.Store, series string, r Retention, confirm func() error) (deleted []Info, err error) {
	listing, err := List(ctx, place)
	if err != nil {
		return nil, err
	}
	kept, expired := r.split(listing.InSeries(series))
	used, unreadable := findUsed(ctx, place, series, kept, listing)
	if err := used.spare(ctx, place, r.Missing, listing); err != nil {
		return nil, fmt.Errorf("list %s: %w", dataDir(series), err)
	}
	var unused []string
	err = place.List(ctx, dataDir(series), func(key string, _ int64) {
		if used.excludes(key) {
			unused = append(unused, key)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", dataDir(series), err)
	}
	if len(expired) == 0 && len(unused) == 0 {
		return nil, cmp.Or(unreadable, abortAbandoned(ctx, place))
	}
	if listing.Outdated(ctx, place) { // as when a mount has returned, whose objects would all look unused
		return nil, unreadable
	}
	if err := confirm(); err != nil {
		return nil, err
	}
	var lists []string // go first, so that no list outlives its objects
	for _, info := range expired {
		lists = append(lists, listKey(info))
	}
	for _, key := range slices.Concat(lists, unused) {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if err := place.Delete(ctx, key); err != nil {
			return nil, fmt.Errorf("delete %s: %w", key, err)
		}
	}
	removeDirs(ctx, place, series, unused)
	return expired, cmp.Or(unreadable, abortAbandoned(ctx, place))
}

// removeDirs removes the directories of deleted heads and states, which a filestore.Dir would keep
// for ever. A bucket has none, and one with other files in it stays, so failures do not matter.
func removeDirs(ctx context.Context, place filestore.Store, series string, deleted []string) {
	dirs := map[string]bool{}
	for _, key := range deleted {
		if !strings.HasPrefix(key, filesDir(series)) {
			dirs[path.Dir(key)] = true
		}
	}
	for dir := range dirs {
		_ = place.Delete(ctx, dir)
	}
}

// usedObjects is what the remaining lists of a series name.
type usedObjects struct {
	series string
	ids    map[string]bool
	files  map[fileName]bool // nil if a list is unreadable
}

// findUsed also returns the error of a list that it could not read.
func findUsed(ctx context.Context, place filestore.Store, series string, kept []Info, listing Listing) (used usedObjects, unreadable error) {
	used = usedObjects{series: series, ids: map[string]bool{}, files: map[fileName]bool{}}
	for i, key := range listing.unreadableKeys {
		if id, own := strings.CutPrefix(key, listsDir+series+"/"); own {
			used.ids[id] = true
			unreadable = listing.Unreadable[i]
		}
	}
	for _, info := range kept {
		used.ids[info.ID] = true
		l, err := readList(ctx, place, listKey(info), true)
		if err != nil {
			unreadable = err
		}
		for _, name := range l.files {
			used.files[name] = true
		}
	}
	if unreadable != nil {
		used.files = nil
	}
	return used, unreadable
}

// spare keeps each backup without a list that is no newer than missing, and the files that it might name.
func (u *usedObjects) spare(ctx context.Context, place filestore.Store, missing string, listing Listing) error {
	if missing == "" {
		return nil
	}
	until, _, _ := strings.Cut(missing, "-")
	return place.List(ctx, dataDir(u.series), func(key string, _ int64) {
		id := path.Base(path.Dir(key))
		taken, _, _ := strings.Cut(id, "-")
		if !namePattern().MatchString(id) || taken > until {
			return
		}
		if _, listed := slices.BinarySearch(listing.keys, listKey(Info{Series: u.series, ID: id})); !listed {
			u.ids[id] = true
			u.files = nil
		}
	})
}

// excludes reports whether key is an object of this format that no list names.
func (u *usedObjects) excludes(key string) bool {
	if name, isFile := parseFileName(u.series, key); isFile {
		return u.files != nil && !u.files[name]
	}
	id, _, _ := strings.Cut(strings.TrimPrefix(key, dataDir(u.series)), "/")
	owner := Info{Series: u.series, ID: id}
	isOurs := namePattern().MatchString(id) && (key == headKey(owner) || key == stateKey(owner))
	return isOurs && !u.ids[id]
}
