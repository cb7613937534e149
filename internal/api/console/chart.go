package console

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/meros-project/meros/offer/resource"
)

// The Content-Security-Policy forbids style attributes, so everything whose size varies is SVG.

// percent returns part as a percentage of whole, within 0 and 100, with one decimal.
func percent(part, whole float64) float64 {
	if whole <= 0 {
		return 0
	}
	return math.Round(min(max(part/whole, 0), 1)*1000) / 10
}

// A gauge is a bar with a caption. Marks are drawn across it.
type gauge struct {
	Percent float64
	Caption string
	Marks   []mark
}

type mark struct {
	Class   string
	Percent float64
}

func gaugeOf(kind string, used, total resource.Scalar) gauge {
	return gauge{Percent: percent(used.Float(), total.Float()), Caption: amount(kind, used) + " of " + amount(kind, total)}
}

// A chart shows use against capacity over time, in a box of 1000 by 100.
type chart struct {
	Title, Tone, Now, Span string
	Percent                int
	Line, Area, Capacity   string
	Last                   float64 // the height of the newest point
}

type point struct {
	at          time.Time
	used, total float64
}

// chartOf plots points, oldest first, over the shortest of spans that holds them all.
func chartOf(title, tone string, points []point, spans ...time.Duration) chart {
	last := points[len(points)-1]
	span := spans[0]
	for _, s := range spans[1:] {
		if last.at.Sub(points[0].at) > span {
			span = s
		}
	}
	top := 0.0
	for _, p := range points {
		top = max(top, p.total, p.used)
	}
	var line, capacity strings.Builder
	first := -1.0
	for _, p := range points {
		if last.at.Sub(p.at) > span {
			continue
		}
		x := 1000 - 10*percent(last.at.Sub(p.at).Seconds(), span.Seconds())
		if first < 0 {
			first = x
		}
		fmt.Fprintf(&line, "%.0f,%.0f ", x, 100-percent(p.used, top))
		fmt.Fprintf(&capacity, "%.0f,%.0f ", x, 100-percent(p.total, top))
	}
	c := chart{Title: title, Tone: tone, Span: short(span), Line: line.String(), Capacity: capacity.String(),
		Area: fmt.Sprintf("%.0f,100 %s1000,100", first, line.String()), Last: 100 - percent(last.used, top)}
	if last.total > 0 {
		c.Percent = int(math.Round(100 * last.used / last.total))
	}
	return c
}

// A barChart shows one amount for each of a row of periods, in a box of 1000 by 100.
type barChart struct {
	Title, Total string
	Peak         bar // the highest one
	Bars         []bar
}

// A bar is the amount of one period. barChartOf derives its label and its place.
type bar struct {
	Name  string
	index int // of the period, from 0
	value float64

	Label               string
	X, Y, Width, Height float64
}

// barChartOf places bars among a number of periods. Any amount above zero is visible.
func barChartOf(title string, bars []bar, periods int) barChart {
	c, total, top := barChart{Title: title}, 0.0, 0.0
	for _, b := range bars {
		total, top = total+b.value, max(top, b.value)
	}
	c.Total = nonzeroDecimal(total)
	step := 1000 / float64(periods)
	for _, b := range bars {
		if b.value == 0 {
			continue
		}
		b.Label, b.Height = nonzeroDecimal(b.value), max(math.Round(percent(b.value, top)), 1)
		b.X, b.Y, b.Width = math.Round(step*(10*float64(b.index)+1))/10, 100-b.Height, max(math.Round(step*8)/10, 1)
		if b.value == top {
			c.Peak = b
		}
		c.Bars = append(c.Bars, b)
	}
	return c
}

// nonzeroDecimal is decimal, but keeps a small amount apart from none.
func nonzeroDecimal(f float64) string {
	if f > 0 && f < 0.001 {
		return "<0.001"
	}
	return decimal(f)
}
