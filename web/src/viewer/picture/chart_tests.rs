use super::*;
use crate::protocol::{Operation, TimedOperation};
use crate::worker::batch::band::BandPoint;

fn series(points: &[(u64, u32)], operations: &[(u64, Operation)]) -> Series {
    let mut series = Series::default();
    let sample = |&(at_ms, informed): &(u64, u32)| Sample {
        at_us: at_ms * 1_000,
        informed,
        up: 10,
        messages: at_ms,
        ..Sample::default()
    };
    let operations: Vec<_> = operations
        .iter()
        .map(|(at_ms, operation)| TimedOperation::new(at_ms * 1_000, operation.clone()))
        .collect();
    series.extend(&points.iter().map(sample).collect::<Vec<_>>(), &operations);
    series
}

fn chart(series: &Series, now_ms: u64) -> Chart<'_> {
    Chart {
        series,
        names: &[],
        now_us: now_ms * 1_000,
        part_now: None,
        range: TimeRange { start_us: 0, span_us: 3_000_000 },
        epoch_us: None,
        is_recording: false,
        incidents: &[],
        since_us: None,
        theory: None,
        band: None,
        size: Size::new(640.0, 240.0),
    }
}

fn path(layers: &[Layer], color: Color) -> Option<Vec<Point>> {
    layers.iter().filter(|layer| layer.color == color).find_map(|layer| match &layer.shapes {
        Shapes::Path(points) => Some(points.clone()),
        _ => None,
    })
}

fn words(layers: &[Layer]) -> Vec<String> {
    let of = layers.iter().flat_map(|layer| match &layer.shapes {
        Shapes::Labels(_, labels) => labels.iter().map(|label| label.text.clone()).collect(),
        _ => Vec::new(),
    });
    of.collect()
}

#[test]
fn coverage_rises_in_steps_to_full() {
    let series = series(&[(0, 0), (1_000, 5), (2_000, 10)], &[]);
    let line = path(&layers(&chart(&series, 3_000)), Color::Fresh).expect("the line is drawn");
    assert!(line.is_sorted_by(|a, b| a.x <= b.x));
    assert!(line.is_sorted_by(|a, b| a.y >= b.y));
    assert!(line.windows(2).all(|pair| pair[0].x == pair[1].x || pair[0].y == pair[1].y), "steps only");
    assert_eq!(line.last().map(|point| point.y), Some(TOP));
}

#[test]
fn shapes_stay_on_canvas() {
    let operations = [(500, Operation::Crash(7)), (510, Operation::Heal), (89_000, Operation::Cut(vec![1]))];
    let points: Vec<(u64, u32)> = (0..900).map(|n| (n * 100, (n % 11) as u32)).collect();
    let series = series(&points, &operations);
    let theory = [DataPoint::new(0, 0.1), DataPoint::new(1_000_000, 0.5), DataPoint::new(900_000_000, 1.0)];
    for now_ms in [0, 1, 2_999, 60_000, 90_000] {
        for (width, height) in [(640.0, 240.0), (320.0, 180.0)] {
            let chart = Chart {
                since_us: Some(400_000),
                theory: Some(&theory),
                size: Size::new(width, height),
                range: TimeRange { start_us: 0, span_us: (now_ms * 1_000).max(5_000_000) },
                ..chart(&series, now_ms)
            };
            for layer in layers(&chart) {
                let inside =
                    |point: &Point| (0.0..=width).contains(&point.x) && (0.0..=height).contains(&point.y);
                let points: Vec<Point> = match layer.shapes {
                    Shapes::Path(points) | Shapes::Area(points) => points,
                    Shapes::Lines(lines) => lines.iter().flat_map(|line| [line.from, line.to]).collect(),
                    Shapes::Boxes(pairs) => pairs.iter().flat_map(|p| [p.0, p.1]).collect(),
                    Shapes::Labels(_, labels) => labels.iter().map(|label| label.at).collect(),
                    _ => Vec::new(),
                };
                let outside = points.iter().find(|point| !inside(point));
                assert_eq!(outside, None, "{now_ms} {:?}", layer.color);
            }
        }
    }
}

#[test]
fn theory_starts_at_the_write() {
    let series = series(&[(0, 0), (2_000, 1)], &[]);
    let theory = [DataPoint::new(0, 0.1), DataPoint::new(1_000_000, 1.0)];
    let chart = Chart { since_us: Some(2_000_000), theory: Some(&theory), ..chart(&series, 2_500) };
    let line = path(&layers(&chart), Color::Muted).expect("the line is drawn");
    assert_eq!(line.len(), 2);
    assert_eq!((line[1].x, line[1].y), (640.0 - EDGE, TOP));
    assert_eq!(path(&layers(&Chart { since_us: None, ..chart }), Color::Muted), None);
}

#[test]
fn operations_are_labelled_if_they_fit() {
    let operations = [(1_000, Operation::Crash(7)), (1_001, Operation::Restart(7)), (2_500, Operation::Heal)];
    let series = series(&[(0, 0)], &operations);
    let names: Vec<String> = (0..8).map(|node| format!("n{node}")).collect();
    let words = words(&layers(&Chart { names: &names, ..chart(&series, 3_000) }));
    assert!(words.contains(&"crash n7".to_owned()));
    assert!(words.contains(&"heal".to_owned()));
    assert!(!words.contains(&"restart n7".to_owned()), "an overlapping label is omitted");
}

#[test]
fn zoomed_chart_shows_only_its_range() {
    let series = series(&[(0, 0), (900, 5), (1_500, 10), (3_000, 0)], &[(500, Operation::Heal)]);
    let range = TimeRange { start_us: 1_000_000, span_us: 1_000_000 };
    let layers = layers(&Chart { range, part_now: Some(0.0), ..chart(&series, 3_000) });
    let line = path(&layers, Color::Fresh).expect("the line is drawn");
    assert_eq!((line[0], line.last()), (Point::new(LEFT, 120.0), Some(&Point::new(640.0 - EDGE, TOP))));
    assert_eq!(words(&layers), ["1.0 s", "1.2 s", "1.4 s", "1.6 s", "1.8 s", "0%", "100%"]);
}

#[test]
fn tooltip_shows_values_and_nearby_incidents() {
    let series = series(&[(0, 0), (1_000, 5), (2_000, 10)], &[]);
    let incidents = [Incident { at_us: 1_510_000, is_critical: true, text: "n3 down".into() }];
    let theory = [DataPoint::new(0, 0.1), DataPoint::new(400_000, 0.6)];
    let chart = Chart {
        since_us: Some(1_000_000),
        theory: Some(&theory),
        incidents: &incidents,
        ..chart(&series, 2_000)
    };
    assert_eq!(chart.values_at(0.5), "1.500 s\nHave the write: 5 of 10\nTheory: 60%\nn3 down");
    assert_eq!(chart.values_at(1.0), "3.000 s\nTheory: 60%", "this time has not been simulated");
}

#[test]
fn a_cluster_without_nodes_has_no_coverage() {
    assert_eq!(informed_fraction(&Sample::default()), 0.0);
}

#[test]
fn band_starts_at_its_own_write_below_line() {
    let series = series(&[(0, 0), (1_000, 1), (2_000, 10)], &[]);
    let points = (0..=10u64).map(|n| BandPoint {
        at_us: n * 100_000,
        percentiles: [n as f32 / 20.0, n as f32 / 15.0, n as f32 / 10.0],
    });
    let band = Band {
        since_us: 1_000_000,
        points: points.collect(),
        runs: 9,
        complete_runs: 9,
        took_us: None,
        worst_run: Default::default(),
    };
    let chart = Chart { since_us: Some(1_500_000), band: Some(&band), ..chart(&series, 2_000) };
    let layers = layers(&chart);
    let area =
        layers.iter().position(|layer| layer.color == Color::Band && matches!(layer.shapes, Shapes::Area(_)));
    let line = layers.iter().position(|layer| layer.color == Color::Fresh);
    assert!(area < line, "behind");
    let middle = path(&layers, Color::Band).expect("the median is drawn");
    assert_eq!(middle.len(), 11);
    assert!(middle.is_sorted_by(|a, b| a.x < b.x));
    assert!(middle.is_sorted_by(|a, b| a.y >= b.y));
    let write_x = path(&layers, Color::Fresh).expect("the line is drawn")[1].x;
    assert!((middle[0].x - write_x).abs() < 1.0, "{middle:?} from {write_x}");
}
