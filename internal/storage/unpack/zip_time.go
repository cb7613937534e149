package unpack

import (
	"archive/zip"
	"time"
)

const (
	// firstZipYear is where the dates of zip begin. An entry without a date reads as an earlier one.
	firstZipYear = 1980
	// maxZoneOffset is how far the easternmost time zone is ahead of UTC.
	maxZoneOffset = 14 * time.Hour
)

// lacksZone reports whether an entry has only its packer's local time, which package zip reads as UTC.
func lacksZone(f *zip.File) bool { return f.Modified.Location() == time.UTC }

// guessZoneOffset returns the hours by which an archive's local times must go back to be in the past.
// A source from the future makes every build start over. One offset for all entries keeps their order.
func guessZoneOffset(files []*zip.File, now time.Time) (offset time.Duration) {
	for _, f := range files {
		if ahead := f.Modified.Sub(now); lacksZone(f) && ahead > 0 && ahead < maxZoneOffset {
			offset = max(offset, ahead.Truncate(time.Hour)+time.Hour)
		}
	}
	return offset
}

// zipTime returns an entry's modification time, or zero if it has none.
func zipTime(f *zip.File, zoneOffset time.Duration) time.Time {
	switch {
	case f.Modified.Year() < firstZipYear:
		return time.Time{}
	case lacksZone(f):
		return f.Modified.Add(-zoneOffset)
	}
	return f.Modified
}
