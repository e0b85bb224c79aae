//! The site's colour, and colours that are readable with it on pages and in emails.

/// Colour with its red, green and blue parts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RgbColor(pub [u8; 3]);

impl RgbColor {
    /// `#000000`.
    pub const BLACK: Self = Self([0; 3]);
    /// `#ffffff`.
    pub const WHITE: Self = Self([255; 3]);
    /// Minimum contrast of text (WCAG 2.2, level AA).
    pub const CONTRAST_MIN: f64 = 4.5;

    /// Parses a colour such as `#1f5fa8`.
    pub fn parse(text: &str) -> Option<Self> {
        let digits = text.strip_prefix('#')?;
        if digits.len() != 6 || !digits.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return None;
        }
        let [_, red, green, blue] = u32::from_str_radix(digits, 16).ok()?.to_be_bytes();
        Some(Self([red, green, blue]))
    }

    /// Relative luminance by WCAG 2.2: 0 for black, 1 for white.
    fn luminance(self) -> f64 {
        let [red, green, blue] = self.0.map(|part| {
            let value = f64::from(part) / 255.0;
            if value <= 0.04045 {
                value / 12.92
            } else {
                ((value + 0.055) / 1.055).powf(2.4)
            }
        });
        0.2126 * red + 0.7152 * green + 0.0722 * blue
    }

    /// Black or white, whichever is easier to read on this colour.
    #[must_use]
    pub fn text_color(self) -> Self {
        if self.contrast(Self::BLACK) > self.contrast(Self::WHITE) {
            Self::BLACK
        } else {
            Self::WHITE
        }
    }

    /// Contrast ratio by WCAG 2.2, from 1 to 21.
    pub fn contrast(self, other: Self) -> f64 {
        let a = self.luminance();
        let b = other.luminance();
        (a.max(b) + 0.05) / (a.min(b) + 0.05)
    }

    /// Mixes black or white (`mix_color`) into this text colour until it has enough contrast on
    /// `background`.
    #[must_use]
    pub fn readable_on(self, background: Self, mix_color: Self) -> Self {
        // `share` is the part of `mix_color` in twentieths, so each step adds 5%.
        let mixed = (0..=20_u16).map(|share| {
            let mut parts = self.0;
            for (part, other) in parts.iter_mut().zip(mix_color.0) {
                let sum = u16::from(*part) * (20 - share) + u16::from(other) * share;
                *part = u8::try_from(sum / 20).unwrap_or(u8::MAX);
            }
            Self(parts)
        });
        let mut readable = mixed.filter(|color| color.contrast(background) >= Self::CONTRAST_MIN);
        readable.next().unwrap_or(mix_color)
    }
}

impl std::fmt::Display for RgbColor {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let [red, green, blue] = self.0;
        write!(f, "#{red:02x}{green:02x}{blue:02x}")
    }
}
