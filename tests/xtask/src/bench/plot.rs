//! Draws latency over throughput as SVG. Both axes are logarithmic.

const WIDTH: f64 = 720.0;
const HEIGHT: f64 = 440.0;
/// The edges of the area between the axes.
const LEFT: f64 = 70.0;
const RIGHT: f64 = WIDTH - 30.0;
const TOP: f64 = 60.0;
const BOTTOM: f64 = HEIGHT - 50.0;
/// These colours are readable on white and on black.
const GREY: &str = "#797979";
const COLOURS: [&str; 2] = ["#c8620a", "#2f7de1"];

/// The figures of one server under one load.
#[derive(Debug, Clone, Copy)]
pub(super) struct Point {
    pub(super) in_flight: u32,
    pub(super) per_second: f64,
    pub(super) p50_ms: f64,
    pub(super) p99_ms: f64,
}

/// An axis with marks at 1, 2 and 5 times the powers of ten.
struct Axis {
    marks: Vec<f64>,
    /// The pixels of the first and the last mark.
    ends: [f64; 2],
}

impl Axis {
    /// Returns the shortest axis that has all values between its ends.
    fn around(values: impl Iterator<Item = f64> + Clone, ends: [f64; 2]) -> Axis {
        let decade = |power| [1.0, 2.0, 5.0].map(|digit| digit * 10_f64.powi(power));
        let all: Vec<f64> = (-1..=7).flat_map(decade).collect();
        let least = values.clone().fold(f64::MAX, f64::min);
        let most = values.fold(0.0, f64::max);
        let first = all.iter().rposition(|mark| *mark < least).unwrap_or(0);
        let last = all.iter().position(|mark| *mark > most);
        let marks = all[first..=last.unwrap_or(all.len() - 1)].to_vec();
        Axis { marks, ends }
    }

    fn pixel(&self, value: f64) -> f64 {
        let (first, last) = (self.marks[0], self.marks[self.marks.len() - 1]);
        let [from, to] = self.ends;
        (from + (to - from) * (value / first).log(last / first)).round()
    }
}

/// Returns the plot of two servers. Each has a name and at least one point.
pub(super) fn draw(servers: [(&str, Vec<Point>); 2]) -> String {
    let all = servers.iter().flat_map(|(_, points)| points);
    let x = Axis::around(all.clone().map(|point| point.per_second), [LEFT, RIGHT]);
    let times = all.flat_map(|point| [point.p50_ms, point.p99_ms]);
    let y = Axis::around(times, [BOTTOM, TOP]);
    let mut svg = format!(
        "<svg xmlns='http://www.w3.org/2000/svg' width='{WIDTH}' height='{HEIGHT}' \
         viewBox='0 0 {WIDTH} {HEIGHT}' font-family='sans-serif' font-size='13' \
         fill='currentColor' color='{GREY}'>\n{}",
        grid(&x, &y)
    );
    for (((name, points), colour), left) in servers.iter().zip(COLOURS).zip([LEFT, WIDTH / 2.0]) {
        let name = text(left, 20.0, "start", name);
        let lines = lines(points, &x, &y);
        svg += &format!("<g color='{colour}' fill='{colour}'>\n{name}{lines}</g>\n");
    }
    svg + "</svg>\n"
}

fn grid(x: &Axis, y: &Axis) -> String {
    let rule = |path| format!("<path d='{path}' stroke='currentColor' opacity='0.25'/>\n");
    let key = "Solid: p50. Dashed: p99. The numbers are the workflows in flight.";
    let mut svg = text(LEFT, 40.0, "start", key);
    for mark in &x.marks {
        let at = x.pixel(*mark);
        svg += &rule(format!("M{at} {TOP}V{BOTTOM}"));
        svg += &text(at, BOTTOM + 18.0, "middle", &mark.to_string());
    }
    for mark in &y.marks {
        let at = y.pixel(*mark);
        svg += &rule(format!("M{LEFT} {at}H{RIGHT}"));
        svg += &text(LEFT - 8.0, at + 4.0, "end", &mark.to_string());
    }
    let (centre, middle) = (LEFT.midpoint(RIGHT), TOP.midpoint(BOTTOM));
    svg += &text(centre, HEIGHT - 10.0, "middle", "workflows a second");
    let title = text(-middle, 14.0, "middle", "end to end, ms");
    svg + &format!("<g transform='rotate(-90)'>{}</g>\n", title.trim_end())
}

/// Draws the two lines of one server.
fn lines(points: &[Point], x: &Axis, y: &Axis) -> String {
    let mut svg = String::new();
    let (mut solid, mut dashed) = (Vec::new(), Vec::new());
    for point in points {
        let at = x.pixel(point.per_second);
        let [p50, p99] = [point.p50_ms, point.p99_ms].map(|ms| y.pixel(ms));
        for (line, height) in [(&mut solid, p50), (&mut dashed, p99)] {
            line.push(format!("{at},{height}"));
            svg += &format!("<circle cx='{at}' cy='{height}' r='3'/>\n");
        }
        svg += &text(at + 7.0, p50 + 13.0, "start", &point.in_flight.to_string());
    }
    for (line, dashes) in [(solid, "none"), (dashed, "5 4")] {
        svg += &format!(
            "<polyline points='{}' fill='none' stroke='currentColor' stroke-width='2' \
             stroke-dasharray='{dashes}'/>\n",
            line.join(" ")
        );
    }
    svg
}

fn text(x: f64, y: f64, anchor: &str, words: &str) -> String {
    format!("<text x='{x}' y='{y}' text-anchor='{anchor}'>{words}</text>\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_axis_is_logarithmic_and_holds_all_values() {
        let axis = Axis::around([70.0, 1.5].into_iter(), [200.0, 0.0]);
        assert_eq!(axis.marks, [1.0, 2.0, 5.0, 10.0, 20.0, 50.0, 100.0]);
        let pixels = [1.0, 10.0, 100.0].map(|value| axis.pixel(value));
        assert_eq!(pixels, [200.0, 100.0, 0.0]);
        let single = Axis::around([10.0].into_iter(), [0.0, 100.0]);
        assert_eq!(single.pixel(10.0), 50.0);
    }
}
