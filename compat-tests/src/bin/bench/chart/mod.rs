//! Draws results as SVG.

pub(crate) mod application;
pub(crate) mod curves;

use crate::product::Product;

/// With their names and colours.
const PRODUCTS: [(Product, &str, &str); 2] = [
    (Product::Highwater, "Highwater", "#0b6bcb"),
    (Product::Kafka, "Apache Kafka", "#c2570c"),
];

/// A whole image, with a title and a legend. It has its own background, so that it is readable on a dark page too.
fn image(width: usize, height: usize, title: &str, content: &[String]) -> String {
    let mut svg = vec![
        format!(
            r##"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" font-family="sans-serif" font-size="12" fill="#222">"##
        ),
        r#"<rect width="100%" height="100%" fill="white"/>"#.to_owned(),
        format!(r#"<text x="15" y="24" font-size="15">{title}</text>"#),
    ];
    for (index, (_, name, colour)) in PRODUCTS.iter().enumerate() {
        let x = 660 + 115 * index;
        svg.push(format!(
            r#"<text x="{x}" y="24" font-size="15" fill="{colour}">● {name}</text>"#
        ));
    }
    svg.extend_from_slice(content);
    svg.join("\n") + "\n</svg>\n"
}

fn translated(x: usize, y: usize, content: &str) -> String {
    format!("<g transform=\"translate({x} {y})\">\n{content}\n</g>")
}
