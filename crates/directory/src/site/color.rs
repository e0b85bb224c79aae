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
    /// Colours are mixed in steps of 5%.
    const MIX_STEPS: u16 = 20;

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
        (0..=Self::MIX_STEPS)
            .map(|steps| self.mixed_with(mix_color, steps))
            .find(|color| color.contrast(background) >= Self::CONTRAST_MIN)
            .unwrap_or(mix_color)
    }

    /// The colour that lies `steps` of [`Self::MIX_STEPS`] on the way from this one to `other`.
    fn mixed_with(self, other: Self, steps: u16) -> Self {
        Self(std::array::from_fn(|part| {
            let sum = u16::from(self.0[part]) * (Self::MIX_STEPS - steps)
                + u16::from(other.0[part]) * steps;
            u8::try_from(sum / Self::MIX_STEPS).unwrap_or(u8::MAX)
        }))
    }
}

impl std::fmt::Display for RgbColor {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let [red, green, blue] = self.0;
        write!(f, "#{red:02x}{green:02x}{blue:02x}")
    }
}
